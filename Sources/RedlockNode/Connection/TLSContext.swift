import NIOCore
import NIOSSL
import RedlockCore
import Synchronization

/// The TLS context of a node, rebuilt when one of its certificate files has changed. So a certificate can be rotated
/// under a running client: the next connection uses the new one.
///
/// A file system can stall, so the files are checked and read on another thread, and a connection waits only briefly.
final class TLSContext: Sendable {
    private struct State {
        var context: NIOSSLContext
        /// The versions of the files that `context` was made from; nil for a file that was missing.
        var stamps: [FileStamp?]
        var isReloading = false
        /// The timers of the connections that wait for the reload. Cancelling one ends its wait.
        var waiters: [Int: Scheduled<Void>] = [:]
        var lastWaiterID = 0
    }

    /// BoringSSL's default list, with P-521 and Ed25519 added. NIOSSL can only replace that list.
    private static let signatureAlgorithms: [SignatureAlgorithm] = [
        .ecdsaSecp256R1Sha256, .rsaPssRsaeSha256, .rsaPkcs1Sha256, .ecdsaSecp384R1Sha384, .rsaPssRsaeSha384, .rsaPkcs1Sha384,
        .rsaPssRsaeSha512, .rsaPkcs1Sha512, .ecdsaSecp521R1Sha512, .ed25519, .rsaPkcs1Sha1,
    ]
    /// NIOSSL's default list, with P-521 added. In TLS 1.2, a server uses its key only if the client lists that key's curve.
    private static let curves: [NIOTLSCurve] = [.x25519_MLKEM768, .x25519, .secp256r1, .secp384r1, .secp521r1]

    private let options: NodeEndpoint.TLSOptions
    private let spelling: URLSpelling
    private let trustRoots = TrustRoots(variable: System.variable)
    private let state: Mutex<State>

    /// Reads the certificate files. That blocks, so do not call this initializer on an event loop.
    ///
    /// - Throws: if a file cannot be used.
    init(_ options: NodeEndpoint.TLSOptions, for spelling: URLSpelling) throws(NodeFault) {
        self.options = options
        self.spelling = spelling
        let stamps = Self.stamps(of: options, trustRoots)
        let context = try Self.make(options, trustRoots, spelling)
        state = Mutex(State(context: context, stamps: stamps))
    }

    /// Reloads changed files, then calls `use` on `eventLoop` with the context for a new connection. If the reload
    /// takes longer than `timeout`, `use` gets the previous context.
    func withCurrent(on eventLoop: any EventLoop, within timeout: Nanoseconds, _ use: @escaping (NIOSSLContext) -> Void) {
        // The timer's future completes in both cases: when it fires, and when `reload` cancels it.
        let timer = eventLoop.scheduleTask(in: .nanoseconds(timeout.count)) {}
        let (id, wasReloading) = state.withLock { state in
            let wasReloading = state.isReloading
            state.isReloading = true
            state.lastWaiterID += 1
            state.waiters[state.lastWaiterID] = timer
            return (state.lastWaiterID, wasReloading)
        }
        timer.futureResult.assumeIsolated().whenComplete { result in
            let context = self.state.withLock { state in
                state.waiters[id] = nil
                return state.context
            }
            if case .failure(EventLoopError.shutdown) = result { return }
            use(context)
        }
        if !wasReloading { UserThreads.shared.run { self.reload() } }
    }

    /// Makes a new context if a file has changed, and wakes the waiting connections. May block.
    private func reload() {
        let stamps = Self.stamps(of: options, trustRoots)
        let hasChanged = state.withLock { $0.stamps != stamps }
        // If a file is missing or half written, the previous context stays, and the next connection checks again.
        let fresh = hasChanged ? try? Self.make(options, trustRoots, spelling) : nil
        state.withLock { state in
            if let fresh {
                state.context = fresh
                state.stamps = stamps
            }
            state.isReloading = false
            // Under the mutex, because an event loop may shut down as soon as its waiter is removed.
            for timer in state.waiters.values { timer.cancel() }
        }
    }

    private static func stamps(of options: NodeEndpoint.TLSOptions, _ trustRoots: TrustRoots) -> [FileStamp?] {
        let authorities = options.caFile.map { [$0] } ?? trustRoots.paths(of: options.base?.trustRoots)
        let identity = [options.certificateFile, options.keyFile].compactMap { $0 }
        return (authorities + identity).map { FileStamp(ofFile: $0) }
    }

    private static func make(_ options: NodeEndpoint.TLSOptions, _ trustRoots: TrustRoots, _ spelling: URLSpelling) throws(NodeFault)
        -> NIOSSLContext
    {
        var configuration = options.base ?? .makeClientConfiguration()
        // NIOSSL's own minimum is TLS 1.0.
        if configuration.minimumTLSVersion != .tlsv13 {
            configuration.minimumTLSVersion = options.oldestVersion == .tls13 ? .tlsv13 : .tlsv12
        }
        configuration.verifySignatureAlgorithms = configuration.verifySignatureAlgorithms ?? signatureAlgorithms
        configuration.curves = configuration.curves ?? curves
        try loadFiles(of: options, into: &configuration, spelling)
        switch options.verification {
        case .full: break
        case .authorityOnly: configuration.certificateVerification = .noHostnameVerification
        case .off: configuration.certificateVerification = .none
        }
        if options.effectiveVerification != .off { try trustRoots.preload(in: &configuration, for: spelling) }
        do {
            return try NIOSSLContext(configuration: configuration)
        } catch {
            guard let certificate = options.certificateFile else {
                throw NodeFault(.tls, "cannot be used over TLS: \(NodeFault.safe("\(error)"))")
            }
            let key = options.keyFile ?? options.caFile ?? ""
            throw NodeFault(.tls, "cannot be used over TLS: \(key) is not the key of the certificate in \(certificate)")
        }
    }

    /// Reads the CA certificates, the client certificate and its key into `configuration`, as far as `options` name
    /// them.
    private static func loadFiles(of options: NodeEndpoint.TLSOptions, into configuration: inout TLSConfiguration, _ spelling: URLSpelling)
        throws(NodeFault)
    {
        // The file that is being read, for the error message.
        var (setting, file) = ("ca", options.caFile ?? "")
        var needsPassphrase = false
        do {
            if let ca = options.caFile {
                configuration.trustRoots = .certificates(try NIOSSLCertificate.fromPEMFile(ca))
            }
            if let certificate = options.certificateFile, let key = options.keyFile {
                (setting, file) = ("cert", certificate)
                configuration.certificateChain = try NIOSSLCertificate.fromPEMFile(certificate).map { .certificate($0) }
                (setting, file) = ("key", key)
                let privateKey = try NIOSSLPrivateKey(file: key, format: .pem) { (answer: ([UInt8]) -> Void) in
                    needsPassphrase = true
                    answer([])
                }
                configuration.privateKey = .privateKey(privateKey)
            }
        } catch {
            if needsPassphrase {
                let command = "openssl pkey -in \(Quoting.shellWord(file)) -out NEW"
                throw NodeFault(.tls, "cannot be used over TLS: \(file) has a passphrase; write the key without one: \(command)")
            }
            guard System.isEvidentPath(file) else {
                throw NodeFault(
                    .tls, "cannot be used over TLS: the TLS setting \(spelling.option(setting)) names no file; write the path of a PEM file"
                )
            }
            let otherKind = setting == "key" ? ", or is no RSA, ECDSA or Ed25519 key" : ""
            throw NodeFault(.tls, "cannot be used over TLS: \(file) is missing, unreadable or not PEM\(otherKind)")
        }
    }
}

/// The TLS contexts of a node; nil for the side that has no TLS.
struct TLSContexts {
    var servers: TLSContext?
    /// The context for the listed Sentinels or Cluster nodes.
    var witnesses: TLSContext?
}

extension TLSContexts {
    /// Reads the certificate files of `node`. That blocks, so do not call this initializer on an event loop.
    ///
    /// - Throws: if a file cannot be used, or no certificate can be checked for the names in the URL.
    init(of node: NodeEndpoint) throws(NodeFault) {
        let witnessEndpoints = node.witnessEndpoints
        let listed = witnessEndpoints.isEmpty ? [node] : witnessEndpoints
        if listed.allSatisfy(\.hasUnverifiableName) {
            let remedy =
                listed[0].spelling.isOneOfSeveral ? listed[0].spelling.matchCertificateNames : "add \(node.spelling.serverName("NAME"))"
            throw NodeFault(.tls, "cannot be used over TLS: its name has an underscore, which TLS does not allow; \(remedy)")
        }
        self.init(servers: try node.tls.map { options throws(NodeFault) in try TLSContext(options, for: node.spelling) })
        switch node.sentinelAccess?.tls {
        case nil, .asServers?: witnesses = servers
        case .off?: witnesses = nil
        case .own?: witnesses = try listed[0].tls.map { options throws(NodeFault) in try TLSContext(options, for: listed[0].spelling) }
        }
    }
}

extension NodeEndpoint {
    fileprivate var hasUnverifiableName: Bool { tlsServerName?.contains("_") == true && tls?.effectiveVerification == .full }
}
