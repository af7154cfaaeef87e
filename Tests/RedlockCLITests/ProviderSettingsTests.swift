import ArgumentParser
import RedisServers
import RedlockCore
import RedlockNode
import TestSupport
import Testing

@testable import RedlockCLI

/// What the command says about the variables and URLs of a hosting provider.
@Suite(.takesTurns) struct ProviderSettingsTests {
    private func deployment(_ environment: [String: String]) throws -> Deployment {
        var settings = Settings()
        try settings.read(environment: environment)
        return try settings.deployment()
    }

    @Test func `REDIS_URL is not used, but the error says how to use it`() {
        let error = #expect(throws: ValidationError.self) { try deployment(["REDIS_URL": "redis://:s3cr3t@h"]) }
        #expect(error?.message.hasSuffix(#"set REDLOCK_NODES="$REDIS_URL""#) == true)
        #expect(error?.message.contains("s3cr3t") == false)
    }

    @Test func `an Azure connection string is answered with the form of its URL`() {
        let nodes = "x.redis.cache.windows.net:6380,password=s3cr3t=,ssl=True,abortConnect=False"
        let error = #expect(throws: ValidationError.self) { try deployment(["REDLOCK_NODES": nodes]) }
        #expect(error?.message.contains("rediss://:KEY@HOST:6380") == true)
        #expect(error?.message.contains("s3cr3t") == false)
    }

    @Test func `the doctor warns of each node whose certificate is not fully verified`() throws {
        let deployment = try deployment(["REDLOCK_NODES": "rediss://a#insecure rediss://b rediss://c?verifyPeer=CA"])
        let diagnosis = Diagnosis(facts: deployment.endpoints.map(NodeFacts.init(of:)), deployment: deployment, ttl: .seconds(30), now: 0)
        let warnings = diagnosis.findings.filter { $0.check == .tls && $0.level == .warning }
        #expect(warnings.map(\.nodes) == [["rediss://a:6379"], ["rediss://c:6379"]])
    }
}

extension EndToEnd {
    @Suite(.takesTurns, .timeLimit(.minutes(2))) struct UnverifiedCertificateTests {
        @Test func `a command runs under an unverified certificate, with one warning`() async throws {
            let authority = try await CertificateAuthority()
            try await withRedisServer(.init(tls: try await authority.certificate())) { server in
                let program = Program(trusting: ["rediss://localhost:\(server.port)?ssl_cert_reqs=none"])
                let result = try await program.start(["run", "x", "--wait", "60s", "--", "true"]).end
                #expect(result.status == 0, "\(result)")
                #expect(result.errors.ranges(of: "without verifying its certificate").count == 1, "\(result)")

                let quiet = try await program("run", "x", "--quiet", "--wait", "60s", "--", "true")
                #expect(quiet.status == 0 && quiet.errors.isEmpty, "\(quiet)")
                let acceptance = try #require(result.errors.firstMatch(of: /accept=\S+/)).0
                let accepting = Program(trusting: ["\(program.nodes[0])&\(acceptance)"])
                let accepted = try await accepting("run", "x", "--wait", "60s", "--", "true")
                #expect(accepted.status == 0 && accepted.errors.isEmpty, "\(accepted)")
                let details: [String] = try #require(try await accepting("doctor", "--json")["checks.detail"])
                #expect(details.contains { $0.hasPrefix("accepted in its URL: is used without verifying") }, "\(details)")
            }
        }
    }
}
