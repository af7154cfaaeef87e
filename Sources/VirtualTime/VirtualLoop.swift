package import Dispatch
package import NIOCore

/// The clock and scheduler behind a `VirtualLoop`, which both the simulator and the testing kit implement.
package protocol VirtualTimers: AnyObject {
    /// The reading of the clock that timers use, in nanoseconds. That clock may stop while the machine is suspended.
    var timerClock: Int64 { get }
    /// Whether the caller is on the thread that runs the scheduled closures.
    var isOnVirtualThread: Bool { get }
    /// Schedules `body` to run after `wait` nanoseconds of virtual time.
    func plan(in wait: Int64, _ body: @escaping () -> Void)
    /// Schedules `body` to run once `timerClock` has reached `deadline`.
    func scheduleTimer(at deadline: Int64, _ body: @escaping () -> Void)
}

/// A SwiftNIO event loop without a thread or sockets, whose tasks and timers run in virtual time.
package final class VirtualLoop: EventLoop, @unchecked Sendable {
    package let timers: any VirtualTimers

    package init(_ timers: any VirtualTimers) { self.timers = timers }

    package var inEventLoop: Bool { timers.isOnVirtualThread }
    package var now: NIODeadline { .uptimeNanoseconds(UInt64(max(timers.timerClock, 0))) }

    package func execute(_ task: @escaping @Sendable () -> Void) { timers.plan(in: 0) { task() } }

    package func scheduleTask<T>(deadline: NIODeadline, _ task: @escaping @Sendable () throws -> T) -> Scheduled<T> {
        let timer = Timer(makePromise(of: T.self))
        timers.scheduleTimer(at: Int64(clamping: deadline.uptimeNanoseconds)) {
            if !timer.isOver { timer.end(Result { try task() }) }
        }
        return Scheduled(promise: timer.promise) { timer.isOver = true }
    }

    package func scheduleTask<T>(in span: TimeAmount, _ task: @escaping @Sendable () throws -> T) -> Scheduled<T> {
        scheduleTask(deadline: now + span, task)
    }

    package func preconditionInEventLoop(file: StaticString, line: UInt) {}
    package func preconditionNotInEventLoop(file: StaticString, line: UInt) {}

    package func next() -> any EventLoop { self }
    package func makeIterator() -> EventLoopIterator { EventLoopIterator([self]) }
    package func shutdownGracefully(queue: DispatchQueue, _ callback: @escaping @Sendable ((any Error)?) -> Void) { callback(nil) }

    /// The promise of a scheduled task. SwiftNIO forbids leaking promises, so `deinit` fails that of a timer that was still
    /// pending when the run ended.
    private final class Timer<Value>: @unchecked Sendable {
        let promise: EventLoopPromise<Value>
        var isOver = false

        init(_ promise: EventLoopPromise<Value>) { self.promise = promise }

        deinit { if !isOver { promise.fail(CancellationError()) } }

        func end(_ result: Result<Value, any Error>) {
            isOver = true
            promise.assumeIsolatedUnsafeUnchecked().completeWith(result)
        }
    }
}
