/// The measurements of one contestant in one turn.
struct Trial: Sendable, Decodable {
    /// The number of completed acquire-release cycles.
    var cycles = 0
    var seconds = 0.0
    /// CPU of this process, in microseconds.
    var clientCPU = 0.0
    /// CPU of all servers, in microseconds, if it was measured.
    var serverCPU: Double?
    var allocations: Int?
    /// The growth of resident memory or of a server's `used_memory`, in bytes, if it was measured.
    var memory: Int?
    /// The number of calls that ended with an error, if they were counted.
    var failures: Int?
    /// The number of holds that began during another hold of the same lock, if that was checked.
    var overlaps: Int?
    /// The number of acquisitions of each task.
    var holds: [Int] = []
    var samples: [Sample] = []

    /// The latencies of one acquire-release cycle.
    struct Sample: Sendable, Decodable {
        /// Nanoseconds from the request until the lock was acquired.
        let acquire: Int64
        /// Nanoseconds from the request until the lock was released.
        let cycle: Int64
    }
}
