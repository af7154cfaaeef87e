/// Keeps a ``CommandGuard`` alive, and its ``GuardOrders`` up to date.
extension RunSession {
    /// Restarts the `CommandGuard` if it was killed. It is a child of this process, so SIGCHLD reports its death at once.
    func replaceGuard() {
        guard childGuard?.isGone == true, let another = try? CommandGuard.start(grace: request.timing.grace) else {
            return
        }
        childGuard = another
        informGuard()
    }

    func setGuardGrace(_ hasGrace: Bool) {
        guardGivesGrace = hasGrace
        informGuard()
    }

    /// Keeps the guard's list of steps fresh from now on, because whoever has asked the run to end may kill this process next.
    func watchSteps() {
        let now = ContinuousClock.now
        watchesStepsSince = now
        pollSteps(since: now)
    }

    private func pollSteps(since start: ContinuousClock.Instant) {
        guard outcome == nil, childGuard != nil, watchesStepsSince == start else { return }
        informGuard()
        executor.after(GuardOrders.lifetime(after: .now - start)) { self.pollSteps(since: start) }
    }

    /// Sends the guard its present orders. Reads the process table only if they include steps.
    func informGuard() {
        guard childGuard != nil else { return }
        var orders = GuardOrders(hasGrace: guardGivesGrace, terminatesSteps: processes?.hasTerminatedSteps != true)
        if machine.guardedSteps != .none {
            orders.steps = processes?.findSteps(exceptNohupJobs: machine.guardedSteps == .exceptNohupJobs) ?? []
        }
        orders.group = processes?.group
        childGuard?.send(orders)
    }
}
