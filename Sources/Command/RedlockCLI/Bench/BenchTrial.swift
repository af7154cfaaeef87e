import CommandOutput
import Histogram
import Redlock
import RedlockCore
import RedlockNode

/// The result of one trial of `redlock bench`, in which each worker repeatedly acquires and releases its own lock. The
/// property names are JSON keys.
struct BenchTrial: Encodable, Sendable {
    let workers: Int
    let elapsedMs: Int64
    /// The number of completed cycles of acquire and release.
    let cycles: Int
    let cyclesPerS: Double
    /// The latencies of the acquire calls and of the release calls, in microseconds.
    let acquireUs, releaseUs: Latency
    /// The number of failed acquisitions, by error code.
    let failures: [String: Int]
    /// The distribution of acquire latencies, without the empty buckets at either end.
    let acquireHistogram: [Bucket]

    struct Latency: Encodable {
        let p50, p90, p99, p999, max: UInt64

        fileprivate init(_ histogram: Histogram<UInt64>) {
            func microseconds(at percentile: Double) -> UInt64 { histogram.valueAtPercentile(percentile) / 1000 }
            p50 = microseconds(at: 50)
            p90 = microseconds(at: 90)
            p99 = microseconds(at: 99)
            p999 = microseconds(at: 99.9)
            max = microseconds(at: 100)
        }
    }

    /// One bucket of the latency histogram: how many latencies lie between the previous bucket's limit (inclusive)
    /// and `belowUs` microseconds (exclusive).
    struct Bucket: Encodable {
        let belowUs, count: UInt64
    }

    init(_ samples: BenchSamples) {
        workers = samples.workers
        elapsedMs = samples.elapsed.milliseconds
        cycles = samples.cycles
        failures = samples.failures
        // Rounded to one decimal place.
        cyclesPerS = elapsedMs > 0 ? (Double(cycles) * 10_000 / Double(elapsedMs)).rounded() / 10 : 0
        acquireUs = Latency(samples.acquire)
        releaseUs = Latency(samples.release)
        acquireHistogram = Self.buckets(of: samples.acquire)
    }

    /// Groups latencies into buckets whose limits are 1, 2 and 5 times a power of ten, in microseconds.
    private static func buckets(of histogram: Histogram<UInt64>) -> [Bucket] {
        let powers: [UInt64] = [10, 100, 1000, 10_000, 100_000, 1_000_000, 10_000_000]
        let limits = powers.flatMap { power in [power, power * 2, power * 5] }
        var counts = [UInt64](repeating: 0, count: limits.count)
        for recorded in histogram.recordedValues() {
            let bucket = limits.firstIndex { recorded.value / 1000 < $0 } ?? limits.count - 1
            counts[bucket] += recorded.count
        }
        let used = counts.indices.filter { counts[$0] > 0 }
        guard let first = used.first, let last = used.last else { return [] }
        return (first...last).map { Bucket(belowUs: limits[$0], count: counts[$0]) }
    }
}

/// The raw measurements of one benchmark worker, or of all workers of a trial together.
struct BenchSamples: Sendable {
    let workers: Int
    private(set) var elapsed = Duration.zero
    /// The latencies of acquire and of release, in nanoseconds.
    private(set) var acquire = Self.empty
    private(set) var release = Self.empty
    private(set) var failures: [String: Int] = [:]
    private(set) var lastFailure: RedlockError?

    private static let empty = Histogram<UInt64>(
        lowestDiscernibleValue: 1000, highestTrackableValue: 60_000_000_000, numberOfSignificantValueDigits: .three)

    init(workers: Int = 1) { self.workers = workers }

    var cycles: Int { Int(acquire.totalCount) }

    /// Runs one concurrent worker on each resource for `duration`, and merges their measurements.
    static func take(
        from redlock: Redlock, on resources: ArraySlice<String>, for duration: Duration, ttl: Duration
    ) async -> BenchSamples {
        let begun = BootClock.now()
        let end = begun + Nanoseconds(duration)
        return await withTaskGroup(of: BenchSamples.self) { group in
            for resource in resources {
                group.addTask {
                    var samples = BenchSamples()
                    while BootClock.now() < end && !Task.isCancelled {
                        let isAcquired = await samples.cycle(redlock, resource, ttl: ttl, waiting: .zero)
                        // Back off after a failure, so that nodes that are down are not retried in a tight loop.
                        if !isAcquired { try? await Task.sleep(for: .milliseconds(10)) }
                    }
                    return samples
                }
            }
            var all = await group.reduce(into: BenchSamples(workers: resources.count)) { sum, samples in
                sum.acquire.add(samples.acquire)
                sum.release.add(samples.release)
                sum.failures.merge(samples.failures, uniquingKeysWith: +)
                sum.lastFailure = samples.lastFailure ?? sum.lastFailure
            }
            all.elapsed = (BootClock.now() - begun).duration
            return all
        }
    }

    /// Acquires and releases a worker's lock once, and records the latencies. Returns whether the lock was acquired.
    mutating func cycle(_ redlock: Redlock, _ resource: String, ttl: Duration, waiting: Duration) async -> Bool {
        let asked = BootClock.now()
        do throws(RedlockError) {
            let lease = try await redlock.acquire(resource, ttl: ttl, waiting: waiting)
            let granted = BootClock.now()
            await lease.release()
            acquire.record(UInt64(max(0, (granted - asked).count)))
            release.record(UInt64(max(0, (BootClock.now() - granted).count)))
            return true
        } catch {
            failures["\(error.code)", default: 0] += 1
            lastFailure = error
            return false
        }
    }
}
