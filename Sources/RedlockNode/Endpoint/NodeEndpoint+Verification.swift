import NIOSSL

extension NodeEndpoint.TLSOptions {
    /// The verification that connections use: that of the user's NIOSSL configuration if there is one, or the URL's.
    var effectiveVerification: NodeEndpoint.Verification {
        guard let configured = base?.certificateVerification else { return verification }
        if configured == .fullVerification { return .full }
        return configured == .noHostnameVerification ? .authorityOnly : .off
    }
}

extension NodeEndpoint {
    /// The risk and the remedy if the user has weakened the verification of this node's certificate, or of its
    /// Sentinels'; otherwise nil. The risk is the rest of a sentence that begins with the node's name.
    package var verificationWarning: (risk: String, remedy: String)? {
        guard sentinelAccess != nil else { return ownVerificationWarning }
        let sentinel = server(at: address, asWitness: true)
        let isSentinelWeaker = sentinel.tls?.effectiveVerification == .off && tls?.effectiveVerification != .off
        if let warning = ownVerificationWarning, !isSentinelWeaker { return warning }
        guard let warning = sentinel.ownVerificationWarning else { return nil }
        return ("has a Sentinel that \(warning.risk)", warning.remedy)
    }

    private var ownVerificationWarning: (risk: String, remedy: String)? {
        switch tls?.effectiveVerification {
        case nil, .full?:
            nil
        case .authorityOnly?:
            (
                "is used without verifying its certificate's name, so any server with a certificate of the same CA can pose as it",
                spelling.isOneOfSeveral
                    ? "instead, \(spelling.matchCertificateNames)"
                    : "verify a name in the certificate with \(spelling.serverName("NAME")) instead"
            )
        case .off?:
            (
                "is used without verifying its certificate, so anyone on the network path can pose as it and read its password",
                "instead, \(spelling.trustAdvice)"
            )
        }
    }
}
