// `catch RedlockError.contended` catches errors with this code, as `catch URLError.timedOut` does in Foundation.

extension RedlockError {
    /// Catches ``Code/contended``.
    public static var contended: Code { .contended }
    /// Catches ``Code/unreachable``.
    public static var unreachable: Code { .unreachable }
    /// Catches ``Code/expired``.
    public static var expired: Code { .expired }
    /// Catches ``Code/lost``.
    public static var lost: Code { .lost }
    /// Catches ``Code/nested``.
    public static var nested: Code { .nested }
    /// Catches ``Code/cancelled``.
    public static var cancelled: Code { .cancelled }
    /// Catches ``Code/shutDown``.
    public static var shutDown: Code { .shutDown }
    /// Catches ``Code/invalidConfiguration``.
    public static var invalidConfiguration: Code { .invalidConfiguration }
}

extension RedlockError.Code {
    /// Whether `error` is a ``RedlockError`` with this code.
    public static func ~= (code: Self, error: any Error) -> Bool { (error as? RedlockError)?.code == code }
}
