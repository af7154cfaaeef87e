/// Decides for how long a request is held back, from what the successors of its sender ask of the storage.
///
/// One successor often stores the very value that the late write carries, so only a second one makes that write go back in time. And a
/// write that lands between a successor's read and its write is overwritten without a trace. So the best moment is just before the
/// third successor's first request.
///
/// A service that fences its writes refuses that one. If it does not fence its reads, it still accepts a write between a successor's read
/// and its write, which is then lost. A successor runs the sender's code, so it writes at the same position. A *midway* delivery
/// therefore comes just before a successor's request of the late one's position.
struct Overtaking {
    enum Outcome {
        /// A successor's requests were answered.
        case overtaken
        /// A successor has reached the position of a midway delivery.
        case midway
        /// A successor's request gets no answer, as when it waits for the sender's transaction.
        case successorWaits
        case noSuccessor
    }

    private static let wantedSuccessors = 2

    /// After this long without a request, a successor has finished or is waiting.
    let silence: Duration
    /// The longest wait for each successor.
    let patience: Duration
    /// The late request's position, if it is to be delivered midway.
    let midwayPosition: Int?
    private var isMidway = false
    private var grants: Set<Int> = []
    /// Like all times here, these count from the sender's freeze.
    private var lastSuccessorAt = Duration.zero, lastRequestAt = Duration.zero

    init(silence: Duration, patience: Duration, midwayPosition: Int? = nil) {
        self.midwayPosition = midwayPosition
        self.silence = silence
        self.patience = patience
    }

    /// Notes a request of the successor with this grant. Returns false if the late request is to be delivered first.
    mutating func admitRequest(after grant: Int, position: Int, at time: Duration) -> Bool {
        if grants.insert(grant).inserted { lastSuccessorAt = time }
        lastRequestAt = time
        isMidway = position == midwayPosition
        return !isMidway && grants.count <= Self.wantedSuccessors
    }

    /// Returns nil while the request is to be held back.
    ///
    /// - Parameter isAnswered: whether the successors' last request has its answer.
    func outcome(at time: Duration, isAnswered: Bool) -> Outcome? {
        if isMidway { return .midway }
        // A slow successor gets time to show whether its request waits for the sender.
        let isOverdue = time - lastSuccessorAt >= (isAnswered ? patience : patience + silence)
        let isSilent = time - lastRequestAt >= silence
        if grants.isEmpty { return isOverdue ? .noSuccessor : nil }
        if isSilent, grants.count >= Self.wantedSuccessors { return .overtaken }
        if isSilent, !isAnswered { return .successorWaits }
        return isOverdue || grants.count > Self.wantedSuccessors ? .overtaken : nil
    }
}
