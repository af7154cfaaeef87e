import Foundation
import TestSupport
import Testing

@testable import RedlockNode

@Suite(.takesTurns) struct FileStampTests {
    /// Azure Files and other SMB shares use all 64 bits of the inode number.
    @Test func `inode numbers beyond the range of Int tell files apart`() {
        var first = stat()
        first.st_ino = .max
        var second = stat()
        second.st_ino = .max - 1
        #expect(FileStamp(first) != FileStamp(second))
    }
}
