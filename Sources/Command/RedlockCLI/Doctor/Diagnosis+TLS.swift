import CommandOutput
import RedlockNode

/// The doctor's checks of how the nodes' certificates are verified, and when they expire.
extension Diagnosis {
    /// A finding for each node whose URL weakens the verification of its certificate.
    var verification: [Finding] {
        deployment.endpoints.compactMap { node in
            guard let warning = NodeWarning(aboutCertificateOf: node) else { return nil }
            var finding = Finding(
                .tls, warning, isAccepted: node.accepts(warning), why: "A server that poses as a node can grant a lock to two clients.")
            finding.nodes = [node.description]
            return finding
        }
    }

    var certificates: [Finding] {
        let ends = facts.compactMap(\.certificateEnd)
        guard let first = ends.min() else {
            let hosts = deployment.endpoints + deployment.endpoints.flatMap(\.witnessEndpoints)
            let usesTLS = hosts.contains { $0.tls != nil }
            return ok(.tls, "not in use", doubt: usesTLS ? "no primary has shown a certificate" : nil)
        }
        let day: Int64 = 24 * 3600
        let checked = ends.count == 1 ? "the certificate of 1 server" : "the first of \(ends.count) servers' certificates"
        let unchecked = failsOver ? "CAs, clients, Sentinels and servers other than the locks' primary" : "CAs and clients"
        let summary = "\(checked) expires in \((first - now) / day) days; those of \(unchecked) are not checked"
        return checkEachNode(.tls, otherwise: summary) { node in
            guard let end = node.certificateEnd, end - now < 14 * day else { return nil }
            let left = max(end - now, 0)
            return Finding(
                .tls, left < day ? .error : .warning, "its certificate expires in \(Duration.seconds(left).text)",
                node.onEachServer("replace the file, then load it without a restart: `CONFIG SET tls-cert-file PATH`"))
        }
    }
}
