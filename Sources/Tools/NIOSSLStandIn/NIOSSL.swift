// Its documentation is that of NIOSSL.
// swift-format-ignore-file: AllPublicDeclarationsHaveDocumentation

/// Stands in for NIOSSL in the build of the demo, which speaks no TLS: BoringSSL is two thirds of what there would be to compile.
///
/// Only `.ci/demo` uses it. Every node with TLS is then an error.
public import NIOCore

public enum NIOSSLError: Error { case noTLS, uncleanShutdown }
public struct BoringSSLError: Error {}
public struct NIOSSLExtraError: Error {}

public typealias NIOSSLKeyLogCallback = @Sendable (ByteBuffer) -> Void

public enum NIOSSLTrustRoots: Sendable {
    case `default`
    case file(String)
    case certificates([NIOSSLCertificate])
}

public struct TLSConfiguration: Sendable {
    public enum Version: Sendable { case tlsv12, tlsv13 }
    public enum Source: Sendable { case certificate(NIOSSLCertificate) }
    public enum KeySource: Sendable { case privateKey(NIOSSLPrivateKey) }

    public var minimumTLSVersion = Version.tlsv12
    public var trustRoots: NIOSSLTrustRoots?
    public var additionalTrustRoots: [NIOSSLTrustRoots] = []
    public var keyLogCallback: NIOSSLKeyLogCallback?
    public var certificateChain: [Source] = []
    public var privateKey: KeySource?

    public static func makeClientConfiguration() -> TLSConfiguration { TLSConfiguration() }
}

public final class NIOSSLCertificate: Sendable {
    public let notValidAfter = 0
    public static func fromPEMFile(_ path: String) throws -> [NIOSSLCertificate] { throw NIOSSLError.noTLS }
}

public final class NIOSSLPrivateKey: Sendable {
    public enum Format: Sendable { case pem }
    public init(file: String, format: Format, passphraseCallback: (([UInt8]) -> Void) throws -> Void) throws { throw NIOSSLError.noTLS }
}

public final class NIOSSLContext: Sendable {
    public init(configuration: TLSConfiguration) throws { throw NIOSSLError.noTLS }
}

public final class NIOSSLClientHandler: ChannelInboundHandler {
    public typealias InboundIn = ByteBuffer
    public var peerCertificate: NIOSSLCertificate? { nil }
    public init(context: NIOSSLContext, serverHostname: String?) throws { throw NIOSSLError.noTLS }
}
