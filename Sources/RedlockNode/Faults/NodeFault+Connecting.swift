import NIOCore
import NIOPosix
import NIOSSL

extension NodeFault {
    /// Describes an error of the NIO channel for an operator.
    ///
    /// - Parameters:
    ///   - spelling: words the remedies for errors of TLS.
    ///   - certificate: the server's certificate, if it has presented one.
    init(connecting error: any Error, to spelling: URLSpelling = .plain, presented certificate: PresentedCertificate? = nil) {
        switch error {
        case let fault as NodeFault: self = fault
        case let error as NIOConnectionError: self.init(connection: error)
        case is NIOSSLError, is BoringSSLError, is NIOSSLExtraError: self.init(tls: "\(error)", spelling, certificate)
        case let error as IOError:
            self.init(
                .notConnected, "cannot be reached: \(Self.safe(error.operatorDescription))",
                symptoms: error.symptom.map { [$0] })
        case ChannelError.connectTimeout: self.init(.notConnected, "did not accept a connection in time", symptoms: [.silent])
        default: self.init(.notConnected, "cannot be reached: \(Self.safe("\(error)"))")
        }
    }

    private init(connection error: NIOConnectionError) {
        let lookupFailed = error.dnsAError != nil || error.dnsAAAAError != nil
        if lookupFailed, error.connectionErrors.isEmpty {
            let symptom = Symptom("is not found in the DNS", plural: "are not found in the DNS", setupAdvice: "check the spelling")
            self.init(
                .notConnected, "has a name that cannot be resolved (\(error.host)); check its spelling and the DNS", symptoms: [symptom])
        } else if let first = error.connectionErrors.first?.error {
            self.init(connecting: first)
        } else {
            self.init(.notConnected, "did not accept a connection in time", symptoms: [.silent])
        }
    }

    /// The explanation for a connection that ends during the TLS handshake, however that end is detected.
    static func mayNotSpeakTLS(_ spelling: URLSpelling) -> String {
        "it does not seem to speak TLS on this port (\(spelling.turnTLSOff) if it does not)"
    }

    /// Describes a TLS error. BoringSSL's messages are precise but long, so each common cause gets a sentence of its
    /// own. Tests against real servers show which message belongs to which cause.
    private init(tls text: String, _ spelling: URLSpelling, _ certificate: PresentedCertificate?) {
        let hasNoTLSReply = text.contains("WRONG_VERSION_NUMBER") || text.contains("EOF during handshake")
        let cause =
            if text.contains("CERTIFICATE_VERIFY_FAILED") {
                certificate?.explanationOfDistrust ?? PresentedCertificate.explanationOfDistrust(otherName: nil, spelling)
            } else if text.contains("failedToValidateHostname") || text.contains("unableToValidateCertificate") {
                certificate?.explanationOfOtherName ?? PresentedCertificate.explanationOfUnknownName(spelling)
            } else if hasNoTLSReply {
                Self.mayNotSpeakTLS(spelling)
            } else if text.contains("PROTOCOL_VERSION") || text.contains("UNSUPPORTED_PROTOCOL") {
                "it speaks only older versions of TLS than 1.2, or than ?tls=VERSION asks for; allow newer ones there (tls-protocols)"
            } else if text.contains("CERTIFICATE_REQUIRED") {
                "it wants a client certificate (\(spelling.clientCertificate))"
            } else if text.contains("HANDSHAKE_FAILURE") {
                Self.explanationOfRefusedHandshake(hasShownCertificate: certificate != nil, spelling)
            } else if text.contains("ALERT_UNKNOWN_CA") {
                "it does not know the CA of our client certificate (give another one with \(spelling.clientCertificate))"
            } else if text.contains("ALERT_CERTIFICATE_EXPIRED") {
                "our client certificate has expired (give another one with \(spelling.clientCertificate))"
            } else if text.contains("_ALERT_") && text.contains("CERTIFICATE") {
                "it does not accept our client certificate (give another one with \(spelling.clientCertificate))"
            } else {
                Self.reason(inBoringSSL: text)
            }
        // A server that crashes ends a handshake in the same way as one without TLS.
        let symptoms = text.contains("EOF during handshake") ? [Symptom.hangsUp.suggesting(spelling.adviceWithoutTLS)] : nil
        self.init(.tls, "cannot be used over TLS: \(cause)", causes: hasNoTLSReply ? [.noTLSReply] : [], symptoms: symptoms)
    }

    /// The alert `handshake_failure` names no cause. In TLS 1.2, it also stands for a missing client certificate, but a server
    /// asks for one only after it has shown its own.
    private static func explanationOfRefusedHandshake(hasShownCertificate: Bool, _ spelling: URLSpelling) -> String {
        let guess =
            hasShownCertificate
            ? "it may want a client certificate (\(spelling.clientCertificate))"
            : "check its ciphers, and that its key is RSA, ECDSA or Ed25519"
        return "it has rejected the handshake, and only its log shows why; \(guess)"
    }

    /// Extracts the reason code from a BoringSSL message, where it stands between error numbers and a source path.
    private static func reason(inBoringSSL text: String) -> String {
        guard let start = text.firstRange(of: "OPENSSL_internal:")?.upperBound else { return safe(text) }
        return safe(String(text[start...].prefix { $0 != " " }))
    }

    /// Whether an error only means that the peer has dropped the connection, as a killed server does.
    static func isHangUp(_ error: any Error) -> Bool {
        switch error {
        case NIOSSLError.uncleanShutdown: true
        case let error as IOError: error.isHangUp
        default: false
        }
    }
}
