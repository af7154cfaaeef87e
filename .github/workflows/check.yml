name: Check
on:
  push: {branches: [main]}
  pull_request:
permissions: {contents: read}
jobs:
  linux:
    runs-on: ubuntu-latest
    container: swift:6.3-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - run: .ci/run
  macos:
    runs-on: macos-26
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      # The tests that need no servers, and then a smoke test of the local cluster.
      - run: ./cluster.sh test --long --filter '^(Tools|Redlock|RedlockCore|RedlockNode)Tests\.'
      - run: ./cluster.sh up && ./cluster.sh status && ./cluster.sh down
