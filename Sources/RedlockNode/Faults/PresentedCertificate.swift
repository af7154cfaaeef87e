import NIOSSL

/// The certificate that a server has presented, beside what the client expected of it. It only words the error after
/// NIOSSL has rejected the certificate, and verifies nothing.
struct PresentedCertificate {
    /// The host names and IP addresses that the certificate is for, in lower case.
    var names: [String]
    /// Whether this machine's clock is within the certificate's period of validity.
    var isCurrent = true
    /// The host name that the certificate had to match; nil if the URL has an IP address.
    var expectedName: String?
    /// The IP address that the client has connected to. A certificate for it is accepted under any host name.
    var address: String?
    /// Whether the client verifies the certificate's names.
    var checksName = true
    /// How the URL spells the settings of the server.
    var spelling = URLSpelling.plain

    private static let mostShownNames = 4

    /// The cause and the remedies if the certificate's signature was not accepted.
    ///
    /// A wrong name is reported as well: it would be the next error, and with the system's trust roots, macOS reports
    /// it only as an untrusted certificate.
    var explanationOfDistrust: String {
        guard isCurrent else { return "its certificate has expired or is not valid yet; renew it, or correct this machine's clock" }
        return Self.explanationOfDistrust(otherName: checksName && !isForExpectedHost ? explanationOfOtherName : nil, spelling)
    }

    /// The cause and the remedies for an untrusted certificate, with the safe remedies first.
    static func explanationOfDistrust(otherName: String?, _ spelling: URLSpelling) -> String {
        "its certificate is not trusted; \(spelling.trustAdvice), and renew any CA that has expired"
            + (otherName.map { "; also, \($0)" } ?? "")
            + "; or, at the risk of talking to an impostor, turn verification off with ?\(spelling.option("insecure"))=true"
    }

    /// The cause and the remedy if a certificate that is no longer at hand was for another host.
    static func explanationOfUnknownName(_ spelling: URLSpelling) -> String {
        let remedy = spelling.isOneOfSeveral ? spelling.matchCertificateNames : "set the right one with \(spelling.serverName("NAME"))"
        return "its certificate is for another name (\(remedy))"
    }

    /// The cause and the remedy if the certificate is for another host.
    var explanationOfOtherName: String {
        let more = names.count > Self.mostShownNames ? " and \(names.count - Self.mostShownNames) more" : ""
        let shown = names.isEmpty ? "no name" : NodeFault.safe(names.prefix(Self.mostShownNames).joined(separator: ", ")) + more
        let skipName = "verify only its CA with ?\(spelling.option("ssl_check_hostname"))=false"
        let remedy =
            switch usableServerName {
            case nil: "give it a certificate with this host in subjectAltName, or \(skipName)"
            case _? where spelling.isOneOfSeveral: "\(spelling.matchCertificateNames); or \(skipName)"
            case let name?: "add \(spelling.serverName(name))"
            }
        let expected = expectedName.map(spelling.shown) ?? address ?? "this host"
        return "its certificate is for \(shown), not for \(expected); if it is the right server, \(remedy)"
    }

    private var isForExpectedHost: Bool {
        let wildcard = expectedName.map { "*" + $0.drop { $0 != "." } }
        return names.contains { $0 == expectedName || $0 == wildcard || $0 == address }
    }

    /// A value for `servername` that matches the certificate; nil if it has only IP addresses or malformed names.
    private var usableServerName: String? {
        let candidates = names.map { $0.hasPrefix("*.") ? "redis" + $0.dropFirst() : $0 }
        return candidates.first { HostSyntax.isName($0) && !HostSyntax.endsInNumber($0) && !$0.contains("_") }
    }
}

extension PresentedCertificate {
    init(_ certificate: NIOSSLCertificate, expectedName: String?, address: String?, checksName: Bool, spelling: URLSpelling) {
        // The description is NIOSSL's only stable access to the names: `<…;common_name=a;alternative_names=b,c>`.
        let fields = "\(certificate)".lowercased().dropLast().split(separator: ";")
        func values(of key: String) -> [String]? {
            fields.last { $0.hasPrefix(key) }?.dropFirst(key.count).split(separator: ",").map { String($0) }
        }
        // The common name counts only in a certificate without alternative names, and never as an address.
        let names = values(of: "alternative_names=") ?? values(of: "common_name=")?.filter { !HostSyntax.isIPv4($0) } ?? []
        let now = System.wallClock() / 1_000_000_000
        let isCurrent = Int64(certificate.notValidBefore) <= now && now < Int64(certificate.notValidAfter)
        self.init(
            names: names, isCurrent: isCurrent, expectedName: expectedName, address: address, checksName: checksName, spelling: spelling)
    }
}
