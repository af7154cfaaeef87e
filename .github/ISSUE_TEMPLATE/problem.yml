name: Something does not work
description: Report a lost lock, a lock with two holders, an unexpected error, or a mistake in the documentation.
body:
  - type: textarea
    id: happened
    attributes:
      label: What happened, and what did you expect?
      description: Include the complete error. It names every server, and it never contains passwords or lock tokens.
    validations: {required: true}
  - type: textarea
    id: doctor
    attributes:
      label: Output of `redlock doctor --json`
      description: Run it with the same servers as your service. It answers most questions about the setup.
      render: json
    validations: {required: true}
  - type: input
    id: versions
    attributes:
      label: Versions
      description: The versions of swift-redlock, Swift, the operating system, and Redis or Valkey.
    validations: {required: true}
  - type: textarea
    id: reproduce
    attributes:
      label: Steps to reproduce
      description: A few lines of code, or the seed and command that `redlock-chaos` printed.
