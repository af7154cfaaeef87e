/// Stores objects by small integer IDs, which are reused. So an answer finds its object without hashing.
///
/// Each ID keeps a number that only grows. An object numbers its messages from there, and leaves the next free number behind. So an
/// answer to an earlier object is not taken for one to the current object.
struct Slab<Element: AnyObject> {
    private var elements: ContiguousArray<Element?> = []
    private var numbers: ContiguousArray<UInt32> = []
    private var free: [UInt32] = []

    /// - Returns: the ID, and the first number for the object's messages.
    mutating func insert(_ element: Element) -> (id: UInt32, number: UInt32) {
        if let id = free.popLast() {
            elements[Int(id)] = element
            return (id, numbers[Int(id)])
        }
        elements.append(element)
        numbers.append(0)
        return (UInt32(elements.count - 1), 0)
    }

    /// - Parameter next: the first number that the object has not used.
    mutating func remove(_ id: UInt32, next: UInt32) {
        guard self[id] != nil else { return }
        elements[Int(id)] = nil
        numbers[Int(id)] = next
        free.append(id)
    }

    /// Nil if the ID is free.
    subscript(id: UInt32) -> Element? { id < elements.count ? elements[Int(id)] : nil }

    var all: some Sequence<Element> { elements.lazy.compactMap(\.self) }
}
