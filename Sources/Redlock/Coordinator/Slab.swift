/// A slab of objects with small, reused integer IDs, so that a reply finds its lease without hashing.
///
/// Each slot keeps a sequence number across its occupants. An object numbers its requests from there, and leaves the next
/// unused number behind. So a late reply to a slot's previous occupant is never matched to the current one.
struct Slab<Element: AnyObject> {
    private var elements: ContiguousArray<Element?> = []
    private var numbers: ContiguousArray<UInt32> = []
    private var free: [UInt32] = []

    /// Stores an object, and returns its ID and the first sequence number for its requests.
    mutating func insert(_ element: Element) -> (id: UInt32, number: UInt32) {
        if let id = free.popLast() {
            elements[Int(id)] = element
            return (id, numbers[Int(id)])
        }
        elements.append(element)
        numbers.append(0)
        return (UInt32(elements.count - 1), 0)
    }

    /// Frees an ID. `next` is the first sequence number that its object has not used.
    mutating func remove(_ id: UInt32, next: UInt32) {
        guard self[id] != nil else { return }
        elements[Int(id)] = nil
        numbers[Int(id)] = next
        free.append(id)
    }

    /// The object with this ID; nil if the slot is free.
    subscript(id: UInt32) -> Element? { id < elements.count ? elements[Int(id)] : nil }

    var all: some Sequence<Element> { elements.lazy.compactMap(\.self) }
}
