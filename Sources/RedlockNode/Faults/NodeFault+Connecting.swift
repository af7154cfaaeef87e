import NIOCore
import NIOPosix
import NIOSSL

extension NIOSSLCertificate {
    /// Whether one of its names is this one, or covers it with a `*`. Only for words: NIOSSL itself checks the name.
    fileprivate func isFor(_ host: String) -> Bool {
        let host = host.lowercased()
        // Its description lists the names.
        return "\(self)".lowercased().split { ";=,>".contains($0) }.contains { $0 == host || $0 == "*" + host.drop { $0 != "." } }
    }
}

extension NodeFault {
    /// An error of the channel, in words.
    ///
    /// - Parameters:
    ///   - certificate: what the server showed. With the system's roots, a Mac only says that it does not trust one for another name.
    ///   - name: the name that it had to have; nil if it was checked for an address.
    init(connecting error: any Error, to name: String? = nil, with certificate: NIOSSLCertificate? = nil) {
        switch error {
        case let fault as NodeFault: self = fault
        case let error as NIOConnectionError: self.init(connection: error)
        case let error as NIOSSLError:
            self.init(tls: "\(error)", isForOtherName: name.flatMap { name in certificate.map { !$0.isFor(name) } } ?? false)
        case let error as BoringSSLError: self.init(tls: "\(error)")
        case let error as NIOSSLExtraError: self.init(tls: "\(error)")
        case let error as IOError: self.init(.notConnected, "cannot be reached: \(Self.safe(error.localizedReason))")
        case ChannelError.connectTimeout: self.init(.notConnected, "did not accept a connection in time")
        default: self.init(.notConnected, "cannot be reached: \(Self.safe("\(error)"))")
        }
    }

    private init(connection error: NIOConnectionError) {
        if error.dnsAError != nil || error.dnsAAAAError != nil, error.connectionErrors.isEmpty {
            self.init(.notConnected, "has a name that cannot be resolved (\(error.host)); check its spelling and the DNS")
        } else if let first = error.connectionErrors.first?.error {
            self.init(connecting: first)
        } else {
            self.init(.notConnected, "did not accept a connection in time")
        }
    }

    /// The words for an end in the middle of the TLS handshake, by whatever sign it is noticed.
    static let mayNotSpeakTLS = "it does not seem to speak TLS on this port (write redis:// if it does not)"

    /// BoringSSL's words are exact and long; the causes that people meet get a sentence of their own. Which of them there
    /// are, and for what, is known from tests against real servers.
    private init(tls text: String, isForOtherName: Bool = false) {
        let cause =
            if text.contains("CERTIFICATE_VERIFY_FAILED"), !isForOtherName {
                "its certificate is not trusted: expired, not yet valid, or signed by another CA (give the right one with ?ca=FILE)"
            } else if ["VERIFY_FAILED", "failedToValidateHostname", "unableToValidateCertificate"].contains(where: text.contains) {
                "its certificate is for another name (set the right one with ?servername=NAME)"
            } else if text.contains("WRONG_VERSION_NUMBER") || text.contains("EOF during handshake") {
                Self.mayNotSpeakTLS
            } else if text.contains("PROTOCOL_VERSION") || text.contains("UNSUPPORTED_PROTOCOL") {
                "it speaks only older versions of TLS than 1.2, or than ?tls=VERSION asks for; allow newer ones there (tls-protocols)"
            } else if text.contains("CERTIFICATE_REQUIRED") || text.contains("HANDSHAKE_FAILURE") {
                "it wants a client certificate (?cert=FILE&key=FILE)"
            } else if text.contains("ALERT_UNKNOWN_CA") {
                "it does not know the CA of our client certificate (give another one with ?cert=FILE&key=FILE)"
            } else if text.contains("ALERT_CERTIFICATE_EXPIRED") {
                "our client certificate has expired (give another one with ?cert=FILE&key=FILE)"
            } else if text.contains("_ALERT_") && text.contains("CERTIFICATE") {
                "it does not accept our client certificate (give another one with ?cert=FILE&key=FILE)"
            } else {
                Self.reason(inBoringSSL: text)
            }
        self.init(.tls, "cannot be used over TLS: \(cause)")
    }

    /// The one word that matters between the numbers before it and the path of a source file behind.
    private static func reason(inBoringSSL text: String) -> String {
        guard let start = text.firstRange(of: "OPENSSL_internal:")?.upperBound else { return safe(text) }
        return safe(String(text[start...].prefix { $0 != " " }))
    }

    /// Whether an error only says that the other side has hung up, as a killed server does.
    static func isHangUp(_ error: any Error) -> Bool {
        switch error {
        case NIOSSLError.uncleanShutdown: true
        case let error as IOError: error.isHangUp
        default: false
        }
    }
}
