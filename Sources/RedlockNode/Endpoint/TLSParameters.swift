/// The TLS parameters in a URL's query, with the spellings of other Redis clients. A query has one set for the servers,
/// and one with the same names after `sentinel_` for the Sentinels.
struct TLSParameters {
    /// An option with a free-form value. The raw value is what an error calls it.
    private enum Option: String {
        case ca, cert, key, servername
        case version = "tls"
    }

    /// An option that is on or off. The raw value is what an error calls it.
    private enum Switch: String {
        case usesTLS = "TLS"
        case checksAuthority = "verifying the certificate"
        case checksName = "verifying the certificate's name"
    }

    private static let options: [Substring: Option] = [
        "ca": .ca, "ssl_ca_certs": .ca, "ssl[cafile]": .ca,
        "cert": .cert, "ssl_certfile": .cert,
        "key": .key, "ssl_keyfile": .key,
        "servername": .servername, "tls": .version,
    ]
    static let booleans = ["true": true, "yes": true, "1": true, "false": false, "no": false, "0": false]

    private let prefix: String
    private var values: [Option: String] = [:]
    private var switches: [Switch: Bool] = [:]

    /// Creates an empty set of the parameters whose names begin with `prefix`.
    init(prefix: String = "") { self.prefix = prefix }

    /// Whether a parameter such as `tls=true` says that TLS is used; nil if none says.
    var usesTLS: Bool? { switches[.usesTLS] }

    /// Whether there is a parameter that makes sense only with TLS.
    var hasOptions: Bool { !values.isEmpty || switches.keys.contains { $0 != .usesTLS } }

    /// The options for a connection with TLS, not yet validated.
    func options() throws(NodeEndpointError) -> NodeEndpoint.TLSOptions {
        guard let oldest = NodeEndpoint.TLSVersion(rawValue: values[.version] ?? "1.2") else { throw .tlsVersion }
        var options = NodeEndpoint.TLSOptions()
        options.caFile = values[.ca]
        options.certificateFile = values[.cert]
        options.keyFile = values[.key]
        options.serverName = values[.servername]
        options.oldestVersion = oldest
        options.verification = try verification()
        return options
    }

    private func verification() throws(NodeEndpointError) -> NodeEndpoint.Verification {
        guard switches[.checksAuthority] == false else { return switches[.checksName] == false ? .authorityOnly : .full }
        // A name proves nothing in a certificate that anyone could have made.
        guard switches[.checksName] != true else { throw .contradiction(Switch.checksAuthority.rawValue) }
        return .off
    }

    /// Stores one parameter. Returns false if it does not belong to this set.
    mutating func read(_ name: String, _ value: String) throws(NodeEndpointError) -> Bool {
        guard name.hasPrefix(prefix) else { return false }
        let shortName = name.dropFirst(prefix.count)
        let word = value.lowercased()
        func boolean() throws(NodeEndpointError) -> Bool {
            guard let isOn = Self.booleans[word] else { throw .value(of: name, choices: "true or false") }
            return isOn
        }
        switch shortName {
        case "ssl": try set(.usesTLS, to: boolean())
        case "tls" where word == "true" || word == "false": try set(.usesTLS, to: boolean())
        case "insecure", "skip_verify": try set(.checksAuthority, to: !boolean())
        case "ssl[verify_peer]": try set(.checksAuthority, to: boolean())
        case "ssl_check_hostname", "ssl[verify_peer_name]": try set(.checksName, to: boolean())
        case "ssl_cert_reqs":
            // redis-py writes `none`, and Celery `CERT_NONE`. For a client, `optional` means the same as `required`.
            let level = word.trimmingPrefix("cert_")
            guard ["none", "optional", "required"].contains(level) else { throw .value(of: name, choices: "required or none") }
            try set(.checksAuthority, to: level != "none")
        case "verifyPeer":
            guard ["none", "ca", "full"].contains(word) else { throw .value(of: name, choices: "FULL, CA or NONE") }
            try set(.checksAuthority, to: word != "none")
            try set(.checksName, to: word == "full")
        default:
            guard let option = Self.options[shortName] else { return false }
            let earlier = values.updateValue(value, forKey: option)
            guard earlier == nil || earlier == value else { throw .contradiction(prefix + option.rawValue) }
        }
        return true
    }

    private mutating func set(_ option: Switch, to isOn: Bool) throws(NodeEndpointError) {
        let earlier = switches.updateValue(isOn, forKey: option)
        guard earlier == nil || earlier == isOn else { throw .contradiction(option.rawValue) }
    }
}
