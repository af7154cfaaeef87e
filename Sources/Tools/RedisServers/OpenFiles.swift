import Foundation

/// This process's limit of open files. A Mac's terminal begins with 256, which a few servers with their clients exceed.
package enum OpenFiles {
    package struct Shortage: Error, CustomStringConvertible {
        let needed: Int
        let allowed: Int

        package var description: String {
            "\(needed) open files are needed, but the hard limit is \(allowed); raise it, as root with: ulimit -n \(needed)"
        }
    }

    /// Enough for each tool with its default options.
    package static let usualNeed = 1_024
    /// The soft limit that is taken if the system allows it, because a need is only an estimate. Every macOS accepts this one.
    private static let ampleLimit = 10_240

    #if canImport(Glibc)
    private static let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
    #else
    private static let resource = RLIMIT_NOFILE
    #endif

    /// Raises the soft limit to at least `count`, or throws if the system does not allow that.
    package static func require(_ count: Int = usualNeed) throws(Shortage) {
        var limit = rlimit()
        getrlimit(resource, &limit)
        let wanted = min(rlim_t(max(count, ampleLimit)), limit.rlim_max)
        if limit.rlim_cur < wanted {
            limit.rlim_cur = wanted
            setrlimit(resource, &limit)
        }
        let allowed = Int(getdtablesize())
        if allowed < count { throw Shortage(needed: count, allowed: allowed) }
    }
}
