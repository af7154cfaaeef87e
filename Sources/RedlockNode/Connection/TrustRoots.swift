import NIOSSL

/// Loads trusted CA certificates in advance, so that a TLS handshake reads no files on the event loop.
///
/// BoringSSL reads a *file* of trust roots when the context is made. It searches a *directory* only during handshakes,
/// for each issuer that it does not know yet. The system's roots on Linux are both, so directories are read here.
enum TrustRoots {
    /// Where NIOSSL looks for the system's roots. On macOS it asks the Security framework instead, on another thread.
    #if os(Linux)
    private static let systemBundles = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"]
    private static let systemDirectory: String? = "/etc/ssl/certs"
    #else
    private static let systemBundles: [String] = []
    private static let systemDirectory: String? = nil
    #endif

    /// The file or directory that `roots` come from; nil if there is none.
    static func path(of roots: NIOSSLTrustRoots?) -> String? {
        switch roots ?? .default {
        case .default: systemDirectory
        case .file(let path): path
        case .certificates: nil
        }
    }

    /// Replaces a directory of trust roots by its certificates. Reads files.
    static func preload(in configuration: inout TLSConfiguration) {
        guard let directory = path(of: configuration.trustRoots), let certificates = certificates(in: directory) else { return }
        if case .default = configuration.trustRoots ?? .default, let bundle = systemBundles.first(where: { FileStamp(ofFile: $0) != nil }) {
            configuration.trustRoots = .file(bundle)
            configuration.additionalTrustRoots.append(.certificates(certificates))
        } else {
            configuration.trustRoots = .certificates(certificates)
        }
    }

    /// The certificates that BoringSSL would find in `directory`; nil if that is no directory.
    private static func certificates(in directory: String) -> [NIOSSLCertificate]? {
        System.names(inDirectory: directory)?.filter(isHashedName).flatMap { name in
            (try? NIOSSLCertificate.fromPEMFile("\(directory)/\(name)")) ?? []
        }
    }

    /// Whether `name` is one that `openssl rehash` gives to a certificate, such as `5ed36f99.0`.
    private static func isHashedName(_ name: String) -> Bool {
        let parts = name.split(separator: ".", omittingEmptySubsequences: false)
        return parts.count == 2 && parts[0].count == 8 && parts[0].allSatisfy(\.isHexDigit) && UInt(parts[1]) != nil
    }
}
