import RedisServers
import Redlock

extension Bench {
    /// W2: the cost of fencing tokens and of TLS. Reference: a client with neither.
    func fencingAndTLS(on fleet: RedisFleet) async throws {
        let certificate = try await CertificateAuthority().certificate()
        try await withRedisFleet(5, RedisServer.Options(tls: certificate)) { secured in
            let plain = try client(fleet.urls)
            let fenced = try client(fleet.urls, fencing: true)
            let encrypted = try client(secured.urls)
            for tasks in isQuick ? [1, 1024] : [1, 64, 1024] {
                let trials = try await trials(
                    of: [
                        CycleContestant(plain, concurrency: tasks, name: "plain", meter: meter(fleet)),
                        CycleContestant(fenced, concurrency: tasks, name: "fenced", meter: meter(fleet)),
                        CycleContestant(encrypted, concurrency: tasks, name: "tls", meter: meter(secured)),
                    ], "concurrency \(tasks)")
                let metrics = [Metric.acquireP50, .rate, .clientCPU, .serverCPU]
                report("fencing, concurrency \(tasks)", metrics, of: trials[1], to: trials[0], named: "without")
                report("TLS, concurrency \(tasks)", metrics, of: trials[2], to: trials[0], named: "without")
            }
            let raised = Double(fenced.statistics.raised)
            let granted = Double(fenced.statistics.granted)
            note("\(Quantity.grouped(raised)) of \(Quantity.grouped(granted)) fenced grants needed a second round.")
        }
    }
}
