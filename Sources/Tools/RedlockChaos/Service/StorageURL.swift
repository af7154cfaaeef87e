import CommandOutput
import Foundation
import RedlockCore

/// The URL of a service's storage, of any scheme. Only its address and its passwords are understood, and the rest stays as written.
struct StorageURL: Sendable {
    private static let mask = "***"
    private static let defaultPorts = [
        "postgres": 5432, "postgresql": 5432, "mysql": 3306, "mariadb": 3306, "redis": 6379, "rediss": 6379, "valkey": 6379,
        "mongodb": 27017, "http": 80, "https": 443,
    ]
    /// Parameters that libpq and other drivers prefer to the URL's address, so that a copy would go around its link.
    private static let addressParameters: Set = ["host", "hostaddr", "port", "socket", "unix_socket", "servername", "portnumber"]

    /// A semicolon ends a value only where it also separates the parameters, as for SQL Server.
    private static func passwordParameter(in rest: String) -> Regex<(Substring, Substring, Substring)> {
        if rest.contains("?") { return /(?i)([?&;]\w*(?:password|pwd|pass|auth)=)([^&]+)/ }
        return /(?i)(;\w*(?:password|pwd|pass|auth)=)([^;]+)/
    }

    let text: String
    let host: String
    let port: Int
    /// Whether the server blocks a host after many connections without a login, as MySQL does (`max_connect_errors`).
    let limitsSilentConnections: Bool
    /// Whether a server that shuts down ends its sessions before it stops listening, as PostgreSQL does.
    let listensDuringShutdown: Bool
    /// The URL with a mask in place of each password.
    let masked: String
    private let beforeAddress, afterAddress: String
    /// As written and decoded, longest first.
    private let passwords: [String]

    /// No error repeats any of the text, because the password of a malformed URL could be anywhere.
    init(_ text: String) throws(ToolFailure) {
        let form = /([A-Za-z][\w+.:-]*):\/\/(?:([^:\/?#]*)(?::([^\/?#]*))?@)?((\[[0-9A-Fa-f:.]+\]|[\w.-]+)(?::(\d+))?)([\/?;][^@]*)?/
        guard let (_, scheme, user, password, address, host, port, rest) = text.wholeMatch(of: form)?.output else {
            throw ToolFailure("--storage is no URL with one host; write scheme://user:password@host:port/name, with percent-encoded parts")
        }
        guard let port = port.map({ Int($0) ?? 0 }) ?? Self.defaultPorts[scheme.lowercased()], (1...65_535).contains(port) else {
            throw ToolFailure("--storage needs a port from 1 to 65535; write it after the host")
        }
        // The query of an HTTP request is for the server.
        if !scheme.lowercased().hasPrefix("http"), let name = Self.addressParameter(in: rest ?? "") {
            throw ToolFailure("--storage has the parameter \(name), which would bypass the links; write the address only as host:port")
        }
        self.text = text
        self.host = host.trimmingCharacters(in: ["[", "]"])
        self.port = port
        limitsSilentConnections = scheme.lowercased().contains(/mysql|mariadb/)
        listensDuringShutdown = scheme.lowercased().contains("postgres")
        beforeAddress = String(text[..<address.startIndex])
        afterAddress = String(rest ?? "")

        // redis-cli reads a login without a colon as a password.
        let isUserSecret = password == nil && (scheme.hasPrefix("redis") || scheme.hasPrefix("valkey"))
        let secret = isUserSecret ? user : password
        let maskedStart = secret.map { "\(text[..<$0.startIndex])\(Self.mask)@" } ?? beforeAddress
        let passwordParameter = Self.passwordParameter(in: afterAddress)
        let maskedEnd = afterAddress.replacing(passwordParameter) { "\($0.1)\(Self.mask)" }
        masked = "\(maskedStart)\(address)\(maskedEnd)"
        let written = [String(secret ?? "")] + afterAddress.matches(of: passwordParameter).map { String($0.2) }
        passwords = (written + written.compactMap(\.removingPercentEncoding)).filter { !$0.isEmpty }.sorted { $0.count > $1.count }
    }

    private static func addressParameter(in rest: Substring) -> String? {
        let names = rest.matches(of: /[?&;]([^?&;=]+)=/).compactMap { String($0.1).removingPercentEncoding?.lowercased() }
        return names.first(where: addressParameters.contains)
    }

    /// This URL with the address of a link.
    func through(port: Int) -> String { "\(beforeAddress)127.0.0.1:\(port)\(afterAddress)" }

    func maskingPasswords(in text: String) -> String { passwords.reduce(text) { $0.replacingBytes(of: $1, with: Self.mask) } }
}
