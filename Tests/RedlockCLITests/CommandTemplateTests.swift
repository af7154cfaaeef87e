import ArgumentParser
import TestSupport
import Testing

@testable import RedlockCLI

@Suite("The commands in remedies", .takesTurns)
struct CommandTemplateTests {
    @Test func `a command repeats the options that chose the lock`() {
        let template = CommandTemplate(config: "my locks.yml", prefix: "shop:")
        #expect(template.command("release", "x", "--force") == "`redlock release x --force --config 'my locks.yml' --prefix shop:`")
    }

    @Test func `what cannot be printed becomes a placeholder`() {
        let template = CommandTemplate(config: "a\nb", nodeCount: 2, prefix: "`")
        let options = "--config FILE --node URL --node URL --prefix PREFIX"
        #expect(template.command("jobs", "\u{1B}", "--resume") == "`redlock jobs NAME --resume \(options)`")
    }

    @Test func `a command repeats the settings, and no password`() throws {
        let options = try NodeOptions.parse(["--node", "redis://:secret@127.0.0.1:1", "--max-ttl", "10m", "--failover", "30s"])
        let template = try options.deployment().commandTemplate
        #expect(template.command("admit") == "`redlock admit --node URL --max-ttl 10m --failover 30s`")
    }

    @Test func `a word that zsh would expand is quoted`() {
        #expect(CommandTemplate().command("jobs", "=ls", "--resume") == "`redlock jobs '=ls' --resume`")
    }
}
