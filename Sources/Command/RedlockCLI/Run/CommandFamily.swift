import Foundation

/// Follows the command's descendants from one reading of the process table to the next. Pure.
///
/// A *step* is a descendant in another process group than the command's, as `timeout` and `set -m` make them. A signal for the
/// command's group misses it. Once its parent has died, only ``OrphanAdoption`` leads to it. Where that is not possible, the family is
/// found before the signal, and remembered.
///
/// Hours can pass between two readings, as after a SIGHUP, and numbers may be reused meanwhile. So a process is remembered with its
/// start time, and a group only while a remembered process stays in it, or while it is polled.
///
/// A *nohup job* is a step that ignores SIGHUP, as after `nohup server &` in a shell, with its descendants and the groups that they lead.
/// The rest of a group that it has only joined is no part of it: that may be a script at work, which has started a helper.
struct CommandFamily {
    /// The members at the last reading, each with its process group.
    private var members: [ProcessEntry.Identity: pid_t] = [:]
    /// The process groups that members have founded. All their processes are members, including orphans.
    private var groups: Set<pid_t> = []
    /// The members that were alive at the last reading.
    private(set) var living: [ProcessEntry] = []
    /// The living members outside the command's group.
    private var steps: [ProcessEntry] = []
    /// The processes of the nohup jobs that are to live on.
    private var spared: Set<ProcessEntry.Identity> = []
    private var lastReading: ContinuousClock.Instant?

    /// A gap between two readings in which the system cannot go through all its process IDs.
    private static let pollingGap = Duration.milliseconds(500)

    /// The arguments for kill(2) that reach each living step once, unless it is spared. A founded group is signalled whole, so that no
    /// fork escapes. A step in any other group is signalled alone, because it may have joined our caller's. So is one beside a spared step.
    var stepTargets: Set<pid_t> { Set(stepTargetsByAge) }

    /// The ``stepTargets``, oldest first. In this order, a script is killed before it can answer the death of its step with another.
    var stepTargetsByAge: [pid_t] {
        let wholeGroups = groups.subtracting(sparedSteps.map(\.group))
        let targeted = steps.filter { !spared.contains($0.identity) }
        let byAge = targeted.sorted { ($0.identity.start, $0.pid) < ($1.identity.start, $1.pid) }
        let targets: [pid_t] = byAge.map { wholeGroups.contains($0.group) ? -$0.group : $0.pid }
        var seen: Set<pid_t> = []
        return targets.filter { seen.insert($0).inserted }
    }

    private var sparedSteps: [ProcessEntry] { steps.filter { spared.contains($0.identity) } }

    func contains(group: pid_t) -> Bool { groups.contains(group) || members.values.contains(group) }

    /// - Parameters:
    ///   - commandGroup: the command's process group, or nil if that is gone.
    ///   - adopted: the rows of the command's orphans.
    mutating func update(from table: [ProcessEntry], commandGroup: pid_t?, adopted: [ProcessEntry], at now: ContinuousClock.Instant) {
        let isPolled = lastReading.map { now - $0 < Self.pollingGap } ?? false
        lastReading = now
        groups.formIntersection(table.filter { isPolled || members[$0.identity] == $0.group }.map(\.group))
        // No new process gets the number of a group that still exists.
        groups.subtract(table.filter { members[$0.identity] == nil }.map(\.pid))
        let byParent = Dictionary(grouping: table, by: \.parent)
        let byGroup = Dictionary(grouping: table, by: \.group)
        var found = adopted + table.filter { members[$0.identity] != nil || $0.group == commandGroup || groups.contains($0.group) }
        members = [:]
        while let process = found.popLast() {
            guard members[process.identity] == nil else { continue }
            members[process.identity] = process.group
            found += byParent[process.pid] ?? []
            if let founded = byGroup[process.pid] {
                groups.insert(process.pid)
                found += founded
            }
        }
        living = table.filter { members[$0.identity] != nil && $0.isAlive }
        steps = living.filter { $0.group != commandGroup }
        spareDescendants()
    }

    /// Spares the nohup jobs of the last reading. A step that ignores SIGHUP only later, as some do while they clean up, is not spared.
    mutating func spareNohupJobs() {
        spared = Set(steps.filter(\.ignoresHangUp).map(\.identity))
        spareDescendants()
    }

    private mutating func spareDescendants() {
        while true {
            let pids = Set(sparedSteps.map(\.pid))
            let dependents = Set(steps.filter { pids.contains($0.parent) || pids.contains($0.group) }.map(\.identity))
            if dependents.isSubset(of: spared) { return }
            spared.formUnion(dependents)
        }
    }
}
