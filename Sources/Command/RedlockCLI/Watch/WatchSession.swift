import CommandOutput
import Foundation
import RedlockNode

/// The two output modes of `redlock watch`: a stream of lines, and the full-screen view.
extension WatchCommand {
    private enum Input: Sendable {
        case sample(WatchSample)
        case keys([TerminalKey])
        case signal(Int32)
    }

    private static let terminatingSignals = [SIGINT, SIGTERM, SIGHUP, SIGQUIT]
    /// The text output prints a summary line once in this many samples.
    private static let samplesPerSummary = 10

    /// Takes a sample at each interval and passes it to `show`, until `--count` is reached.
    private func sampleRepeatedly(_ deployment: Deployment, _ show: (WatchSample, _ number: Int) throws -> Void)
        async throws
    {
        var sampler = WatchSampler(NodeConnections(deployment), pattern: pattern, interval: period, limit: limit)
        let begun = ContinuousClock.now
        for number in 1...(count ?? .max) {
            try show(await sampler.sample(), number)
            if number != count { try await Task.sleep(until: begun + period * number, clock: .continuous) }
        }
    }

    func printLines(about deployment: Deployment) async throws {
        var model = WatchModel(nodes: deployment.nodes, prefix: deployment.prefix)
        try await sampleRepeatedly(deployment) { sample, number in
            let events = model.take(sample)
            var lines = events.map { json ? $0.json(snakeCase: true) : $0.line() }
            if json {
                lines.append(model.summary.json(snakeCase: true))
            } else if number == 1 || number == count || number % Self.samplesPerSummary == 0 {
                lines.append("\(clockTime(sample.date))  \(model.headline)")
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
            try? await sampleRepeatedly(deployment) { sample, _ in send.yield(.sample(sample)) }
            send.finish()
        }
        defer { sampling.cancel() }

        var model = WatchModel(nodes: deployment.nodes, prefix: deployment.prefix)
        var view = WatchViewState()
        try draw(model, &view)
        for await input in inputs {
            switch input {
            case .sample(let sample): if !view.isPaused { model.take(sample) }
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
