/// Why a URL or a set of parts is not a valid node endpoint, and what to write instead.
///
/// The messages are constant and quote nothing, because any part of a malformed URL may be the password. The caller
/// identifies the URL by its position in the list.
package enum NodeEndpointError: String, Error, CustomStringConvertible {
    case tooLong = "it is longer than 4096 bytes: write one URL"
    case invisible = "it has white space or a control character in it: remove that, or write a space as %20"
    case scheme =
        "it does not begin like the URL of a node: write redis://host:port, rediss:// for TLS, redis+sentinel://, redis+cluster:// or redis+unix:///path/to.sock"
    case severalURLs = "it has another :// in it: put a comma between two URLs, and write / in a password as %2F"
    case delimiter = "it has a /, ?, # or @ in the wrong place: in a password write / as %2F, ? as %3F, # as %23 and @ as %40"
    case escape = "it has a % that does not begin the code of a character: write a % itself as %25"
    case login = "the part before the @ has no colon or no password: write user:password, or :password for the default user"
    case host = "the host is not a name or an IP address: write IPv6 in brackets, [2001:db8::1]:6379, and user:password with an @ after it"
    case query =
        "the query is wrong: write ca, cert, key, servername or tls with rediss://, db with redis+unix://, sentinel_username or sentinel_password with redis+sentinel://, or failover, each once as name=value"
    case tlsVersion = "tls is not a version of TLS that can be asked for: write 1.2 or 1.3"
    case severalHosts = "it has a comma in its host: write one URL for each independent server, or redis+sentinel:// or redis+cluster://"
    case tooManyHosts = "it lists more than 16 hosts: list 3 or 5 of them, the same in all clients"
    case repeatedHost = "it lists a host twice, which would count twice towards their majority: list each host once"
    case sentinelName = "it lacks the name of the primary: write redis+sentinel://host1,host2,host3/name, as in `sentinel monitor name`"
    case queryInName = "the name of the primary has a = in it: begin the query with a ?, or write = in the name as %3D"
    case sentinelLogin = "the login for Sentinels is wrong: write sentinel_password, and perhaps sentinel_username, with redis+sentinel://"
    case clusterDatabase = "it has a path, but a Cluster has only database 0: write redis+cluster://host1,host2,host3"
    case failoverDelay = "failover is not a time of at most 1h: write a whole number and a unit, such as failover=20s"

    // The following errors also apply to endpoints that are made from parts.
    case address = "the host is not a host name or an IP address: write it without a port, and IPv6 without brackets"
    case port = "the port is not between 1 and 65535; in a URL, user:password has an @ after it"
    case database = "the database is not between 0 and 2147483647, written as redis://host:port/1 or redis+unix:///path/to.sock?db=1"
    case path = "the path is not the full path of a socket, of at most 103 bytes: write /path/to.sock, or redis+unix:///path/to.sock"
    case keyPair = "the certificate or its key is missing: write both or neither"
    case serverName = "servername is not a host name: write the name in the server's certificate, not an IP address"
    case withoutTLS = "it has no TLS, but TLS options are set for all nodes: write rediss://, or leave them out"

    package var description: String { rawValue }
}
