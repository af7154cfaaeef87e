/// The 64-bit FNV-1a hash. Clients compare parts of it in `SharedSettings`, so it must stay the same in every version.
func fnv1a(_ bytes: UnsafeBufferPointer<UInt8>) -> UInt64 {
    bytes.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x0000_0100_0000_01B3 }
}
