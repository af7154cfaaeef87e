import Logging
import NIOCore
import RedlockCore
import RedlockNode

// Time, randomness and reporting for code that runs in a caller's task. All of it goes through the coordinators'
// `ClientEnvironment` and event loops, so that the same code runs in virtual time.

extension Redlock {
    /// The current time on the clock that measures the validity of leases.
    var now: Instant { coordinators[0].environment.now() }

    /// The executor preference for the client's unstructured tasks, which keeps them on the thread of a test in virtual
    /// time.
    var taskExecutor: (any TaskExecutor)? { coordinators[0].environment.taskExecutor }

    /// A random number from the client's environment, which is reproducible in a simulation.
    func randomNumber() -> UInt64 { coordinators[0].environment.seed() }

    /// Sleeps until `end`. Returns sooner if the task is cancelled, or if its `ServiceGroup` or the event loop shuts
    /// down.
    func sleep(until end: Instant) async {
        guard end > now else { return }
        let (wakeUp, continuation) = AsyncStream.makeStream(of: Void.self)
        let timer = schedule(in: end - now) {}
        timer.futureResult.whenComplete { _ in continuation.finish() }
        await GracefulShutdown.watch {
            for await _ in wakeUp {}
        } onBegin: {
            continuation.finish()
        }
        timer.cancel()
    }

    /// Runs `task` on the first coordinator's event loop after `delay`.
    func schedule(in delay: Nanoseconds, _ task: @escaping @Sendable () -> Void) -> Scheduled<Void> {
        coordinators[0].eventLoop.scheduleTask(in: .nanoseconds(max(delay.count, 0)), task)
    }

    /// Records the outcome of a `CompositeCall` in the metrics, as one acquisition.
    ///
    /// - Parameters:
    ///   - failure: The error that the call throws; nil if it succeeded.
    ///   - wasTaken: Whether the call found a lock held by someone else.
    func recordEnd(of callStartedAt: Instant, _ failure: RedlockError? = nil, wasTaken: Bool) {
        let event = MetricsReport.Event.acquired(
            failure: failure?.code, after: now - callStartedAt, attempts: max(failure?.attempts ?? 1, 1), wasTaken: wasTaken)
        coordinators[0].submit(.note(event))
    }

    func logWarning(_ message: Logger.Message, about resource: String) {
        coordinator(of: LockKey(resource)).logger.log(.warning, message, resource: resource)
    }
}
