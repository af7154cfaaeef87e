import CommandOutput
import FaultyLinks
import Foundation
import RedisServers
import Redlock
import RedlockCore
import RedlockNode

/// The servers, links and copies of a run of `redlock-chaos test`, and what the copies are told about them.
struct ServiceStage: Sendable {
    static let dataFileName = "storage.rdb"

    /// The plain nodes and the harness's own storage. With a node that fails over, it has no nodes.
    let cluster: ChaosCluster
    let node: (any FailoverNode)?
    let storage: ServiceStorage
    let copies: ServiceCopies
    let watch: LockWatch
    let transcript: Transcript
    /// The environment of the check, to which each copy's own variables are added.
    let environment: [String: String]
    /// Has the file of refusals. It is apart from the report, in which the user's programs work.
    private let privateFiles: TemporaryDirectory

    private static let refusalsFileName = "refused-nodes"

    /// Starts the servers and links. The copies come later.
    init(_ plan: RunPlan, _ service: ServicePlan, log: RunLog) async throws {
        // First, so that a wrong address starts no server.
        var usersStorage: ServiceStorage?
        if let url = service.storage { usersStorage = try await ServiceStorage(url, copies: plan.clients) }
        // A new name, so that neither an earlier run's files are checked, nor a user's deleted.
        let files = URL(filePath: ReportFolder(plan.folder).claimFolder("files-\(UUID().uuidString.prefix(8))").path)
        do {
            try FileManager.default.createDirectory(at: files, withIntermediateDirectories: true)
            transcript = try Transcript(folder: plan.folder, storage: service.storage)
        } catch {
            throw ReportFolder(plan.folder).failure(error)
        }
        let extra = [ServerMonitor.configuration] + (0..<plan.clients).map { CopyLogin($0).configuration }
        var cluster = try await ChaosCluster.start(plan, log: log, servers: RedisServer.Options(extra: extra, program: service.server))
        let node = try await service.failover?.startNode(clients: plan.clients, extra: extra)
        let tally = service.failover?.kind == .voters ? GrantTally(nodes: 3, hasVoters: true) : GrantTally(nodes: max(plan.nodes, 1))
        let proxy = node == nil ? cluster.proxy : (node as? AddressNode)?.proxy
        watch = try await LockWatch(node?.servers ?? cluster.fleet.servers, copies: plan.clients, proxy: proxy, tally: tally)
        let storage =
            if let usersStorage { usersStorage } else { try await ServiceStorage(StorageURL(cluster.vault.url), copies: plan.clients) }

        // The user's own settings are for other servers.
        var shared = ProcessInfo.processInfo.environment.filter { !$0.key.hasPrefix("REDLOCK_") }
        shared["PATH"] = Program.searchPath
        shared["CHAOS_FOLDER"] = files.absoluteURL.path
        shared["CHAOS_STORAGE"] = storage.url.text
        let urlsByCopy = (0..<plan.clients).map { copy in node.map { [$0.url(for: copy)] } ?? cluster.urls(for: copy) }
        let ownStorage = usersStorage == nil ? [storage.url.text] + (0..<plan.clients).map(storage.url(for:)) : []
        let ownServers = try (urlsByCopy.joined() + ownStorage).map { try NodeEndpoint($0) }
        privateFiles = try TemporaryDirectory()
        try privateFiles.save("", as: Self.refusalsFileName)
        shared.merge(HarnessBoundary.variables(allowing: ownServers, refusals: privateFiles.file(Self.refusalsFileName))) { $1 }
        let environments = urlsByCopy.enumerated().map { copy, urls in
            var own = shared
            own["CHAOS_PROCESS"] = "\(copy + 1)"
            own["CHAOS_STORAGE"] = storage.url(for: copy)
            own["CHAOS_NODES"] = proxy?.urls(for: copy).joined(separator: ",")
            // Swift takes seconds to write a backtrace. A copy that is killed or stopped meanwhile would not be seen to have crashed.
            own["SWIFT_BACKTRACE"] = "enable=no"
            own["REDLOCK_NODES"] = urls.map(CopyLogin(copy).added).joined(separator: ",")
            own["REDLOCK_MAX_TTL"] = plan.maxTTL.argument
            if node != nil { own["REDLOCK_PREFIX"] = FailoverPlan.keyPrefix }
            return own
        }
        copies = ServiceCopies(service, environments: environments, transcript: transcript)
        cluster.copies = copies
        self.cluster = cluster
        self.node = node
        self.storage = storage
        environment = shared
    }

    /// The first node outside the harness on which a copy or the check has tried to lock.
    var refusedNode: String? { privateFiles.text(of: Self.refusalsFileName).split(separator: "\n").first.map(String.init) }

    /// For how long after a fault the rules may keep clients from counting a node's votes.
    var recovery: Duration {
        let plan = cluster.plan
        guard let timing = plan.service?.failover?.timing(maxTTL: plan.maxTTL) else { return .seconds(plan.quarantineSeconds) }
        return timing.pause.duration + .seconds(1)
    }

    /// How long to wait for a holder, or for its successor.
    var patience: Duration { recovery + cluster.plan.maxTTL }

    /// Saves the data of the harness's own storage in the report's folder, and returns the file's path.
    func keepData() async throws -> String {
        try await cluster.vault.perform("SAVE")
        let data = try Data(contentsOf: URL(filePath: "\(cluster.vault.directoryPath)/data/dump.rdb"))
        try ReportFolder(cluster.plan.folder).write(data, to: Self.dataFileName)
        return "\(cluster.plan.folder)/\(Self.dataFileName)"
    }

    func stopServers() async {
        await storage.stop()
        await node?.stop(keepingLogsIn: cluster.plan.folder)
        await cluster.stop()
    }
}
