/// The overall verdict of `redlock inspect` and `redlock list`: whether enough nodes were read to trust the output.
enum Certainty: String, Encodable, Sendable { case known, unknown }
