import ArgumentParser
import TestSupport
import Testing

@testable import RedlockChaos

@Suite(.takesTurns) struct StorageURLTests {
    @Test(arguments: [
        ("postgres://u:secret@db/shop?a=b", "db 5432", "postgres://u:secret@127.0.0.1:9/shop?a=b"),
        ("redis://secret@[::1]:7", "::1 7", "redis://secret@127.0.0.1:9"),
        ("jdbc:mysql://db:1/x?password=secret&a=b", "db 1", "jdbc:mysql://127.0.0.1:9/x?password=secret&a=b"),
        ("http://u:secret@db/a?port=1", "db 80", "http://u:secret@127.0.0.1:9/a?port=1"),
    ])
    func `only the address is replaced, and only the password masked`(text: String, address: String, linked: String) throws {
        let url = try StorageURL(text)
        #expect("\(url.host) \(url.port)" == address)
        #expect(url.through(port: 9) == linked)
        #expect(url.masked == text.replacing("secret", with: "***"))
        #expect(url.maskingPasswords(in: "a secret") == "a ***")
    }

    @Test func `a password is masked as written and decoded`() throws {
        #expect(try StorageURL("mysql://u:a%2F@b@db").maskingPasswords(in: "a%2F@b a/@b") == "*** ***")
    }

    @Test(arguments: [
        "secret", "x://u:secret@db", "redis://u:1/secret@db", "redis://:secret@a:1,b:2", "redis://:secret@a:65536",
        "postgres://u:secret@db/a?port=1", "postgres://db?password=secret&host=b", "postgres://db/a?host%61ddr=secret",
    ])
    func `a wrong URL is refused without being repeated`(text: String) throws {
        let error = try #require(throws: (any Error).self) { try TestCommand.parse(["--storage", text, "--check", "true", "--", "true"]) }
        let message = TestCommand.message(for: error)
        #expect(message.contains("--storage") && !message.contains("secret"))
    }
}
