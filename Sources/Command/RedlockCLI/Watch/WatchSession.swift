import CommandOutput
import Foundation
import RedlockNode

/// The two output modes of `redlock watch`: a stream of lines, and the full-screen view.
extension WatchCommand {
    private enum Input: Sendable {
        case state(WatchModel)
        case keys([TerminalKey])
        case signal(Int32)
    }

    private static let terminatingSignals = [SIGINT, SIGTERM, SIGHUP, SIGQUIT]
    /// The text output prints a summary line once in this many samples.
    private static let samplesPerSummary = 10
    /// The least time between two expiry checks, so that locks with a very short ttl are read together.
    private static let expiryCheckSpacing = Duration.milliseconds(10)

    /// Takes a sample at each interval until `--count` is reached, and the expiry checks (``Tenure``) that are due in between.
    ///
    /// - Parameter show: gets the new state and its events, and the number of the sample unless it was only an expiry check.
    private func watch(_ deployment: Deployment, _ show: (WatchModel, [WatchEvent], _ number: Int?) throws -> Void) async throws {
        var sampler = WatchSampler(NodeConnections(deployment), pattern: pattern, interval: period, limit: limit)
        var model = WatchModel(nodes: deployment.nodes)
        var nextSampleAt = Duration.zero
        for number in 1...(count ?? .max) {
            let begunAt = sampler.elapsed
            let events = model.take(await sampler.sample(after: model))
            try show(model, events, number)
            guard number != count else { return }
            nextSampleAt = max(nextSampleAt + period, sampler.elapsed)
            // An expiry check that would fall into the next sample comes first, because that sample would read the lock too late.
            let horizon = nextSampleAt + min(sampler.elapsed - begunAt, period)
            while let dueAt = model.expiryCheckAt, max(dueAt, sampler.elapsed) < horizon {
                try await Task.sleep(for: max(dueAt - sampler.elapsed, Self.expiryCheckSpacing))
                let events = model.take(await sampler.checkExpiries(after: model))
                if !events.isEmpty { try show(model, events, nil) }
            }
            try await Task.sleep(for: max(nextSampleAt - sampler.elapsed, .zero))
        }
    }

    func printLines(about deployment: Deployment) async throws {
        try await watch(deployment) { model, events, number in
            var lines = events.map { json ? $0.json(snakeCase: true) : $0.line() }
            if number != nil, json {
                lines.append(model.summary.json(snakeCase: true))
            } else if let number, number == 1 || number == count || number % Self.samplesPerSummary == 0 {
                lines.append("\(clockTime(model.sample.batch.date))  \(model.headline)")
            }
            try StandardOutput.write(lines)
        }
    }

    /// Runs the full-screen view until the user quits or `--count` is reached. If a signal ends it instead, returns
    /// that signal.
    func showScreen(of deployment: Deployment, on terminal: WatchTerminal) async throws(CommandFailure) -> Int32? {
        let (inputs, send) = AsyncStream.makeStream(of: Input.self)
        try SignalRelay.start(Self.terminatingSignals + [SIGWINCH, SIGTSTP, SIGCONT]) { send.yield(.signal($0)) }
        try terminal.enter()
        defer { terminal.leave() }
        terminal.readKeys { send.yield(.keys($0)) }
        let sampling = Task {
            try? await watch(deployment) { model, _, _ in send.yield(.state(model)) }
            send.finish()
        }
        defer { sampling.cancel() }

        var model = WatchModel(nodes: deployment.nodes)
        var view = WatchViewState()
        try draw(model, &view)
        for await input in inputs {
            switch input {
            case .state(let latest): if !view.isPaused { model = latest }
            case .keys(let keys): for key in keys where !view.press(key) { return nil }
            case .signal(SIGTSTP):
                terminal.leave()
                SignalRelay.stopProcess(group: false)
                // Without a job-control shell the process was not suspended, and no SIGCONT will follow.
                try terminal.enter()
            case .signal(SIGCONT): try terminal.enter()
            case .signal(let number): if Self.terminatingSignals.contains(number) { return number }
            }
            try draw(model, &view)
        }
        return nil
    }

    private func draw(_ model: WatchModel, _ view: inout WatchViewState) throws(CommandFailure) {
        let size = Terminal.output.size
        view.limitScroll(to: view.locks(of: model).count - 1)
        let screen = WatchScreen(model: model, view: view, pattern: pattern, width: size.columns, height: size.rows)
        try StandardOutput.writeInPlace(screen.lines.map { Terminal.output.styled($0.text, $0.style) })
    }
}
