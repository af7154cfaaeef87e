import TestSupport
import Testing

@testable import Redlock

@Suite(.takesTurns) struct SlabTests {
    private final class Thing {
        let name: String
        init(_ name: String) { self.name = name }
    }

    @Test func `an ID that is used again can be told from its earlier use`() {
        var slab = Slab<Thing>()
        let (first, number) = slab.insert(Thing("a"))
        let (second, _) = slab.insert(Thing("b"))
        #expect(number == 0)
        #expect([slab[first]?.name, slab[second]?.name] == ["a", "b"])
        slab.remove(first, next: 5)
        #expect(slab[first] == nil && slab.all.map(\.name) == ["b"])
        #expect(slab.insert(Thing("c")) == (first, 5))
        #expect(slab.all.map(\.name) == ["c", "b"])
    }

    @Test func `removing what is not there changes nothing`() {
        var slab = Slab<Thing>()
        slab.remove(3, next: 1)
        #expect(slab[3] == nil)
        let (id, _) = slab.insert(Thing("a"))
        slab.remove(id, next: 1)
        slab.remove(id, next: 2)
        #expect(slab.insert(Thing("b")) == (id, 1))
        #expect(slab.insert(Thing("c")).id != id)
    }
}
