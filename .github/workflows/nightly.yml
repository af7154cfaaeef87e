name: Nightly
on:
  schedule: [{cron: "17 2 * * *"}]
  workflow_dispatch:
permissions: {contents: read}
# A check with `!cancelled()` also runs after another has failed, so that one failure hides no other.
# Keep each job's timeout at twice the time that it takes on two cores, or more.
jobs:
  proofs:
    runs-on: ubuntu-latest
    # A seed is the same run only with the same compiler, and the simulator must notice each mutant within fixed seeds.
    container: swift:6.3.1-bookworm
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - run: ./cluster.sh setup
      # The date selects new seeds every night.
      - if: ${{ !cancelled() }}
        run: swift run -c release redlock-chaos nightly --suite full --from "$(date +%s)000"
      - if: ${{ !cancelled() }}
        run: |
          for seed in $(seq 300); do .build/release/redlock-chaos replay "$seed" --steps ".build/steps-$seed" >.build/replay.log; done
          Fixtures/proof/run check.py "$PWD"/.build/steps-*
      - if: ${{ !cancelled() }}
        run: swift run -c release redlock-bench --quick
  mutants:
    strategy:
      fail-fast: false
      matrix: {group: [core, node, client, chaos]}
    runs-on: ubuntu-latest
    container: swift:6.3.1-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - run: ./cluster.sh setup
      - run: Fixtures/mutants/run ${{ matrix.group }}
  # The previous version, the stored formats, and a service that depends on the package.
  dependents:
    runs-on: ubuntu-latest
    container: swift:6.3-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with: {fetch-depth: 0}
      - run: ./cluster.sh setup
      - if: ${{ !cancelled() }}
        run: git config --global --add safe.directory "$PWD" && Fixtures/promises/run
      - if: ${{ !cancelled() }}
        run: swift test --package-path Fixtures/service --disable-xctest
  # Other versions of Redis and Valkey from conda-forge, and the lock libraries of Python.
  compatibility:
    runs-on: ubuntu-latest
    container: swift:6.3-bookworm
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with: {init-shell: none}
      - run: ./cluster.sh setup --long && apt-get install -y --no-install-recommends python3-venv
      - if: ${{ !cancelled() }}
        run: .ci/other-libraries
      - if: ${{ !cancelled() }}
        run: Fixtures/servers/run
  # The suites of which CI runs only a sample.
  all-cases:
    runs-on: ubuntu-latest
    container: swift:6.3-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - run: REDLOCK_NIGHTLY_CHECKS=1 ./cluster.sh test --long --filter '(RunSupervisorMatrix|RunTerminalMatrix|CounterLifetime|ClusterBus)Tests/'
  thread-sanitizer:
    runs-on: ubuntu-latest
    container:
      image: swift:6.3-bookworm
      # The sanitizer may have to turn off address randomization, which Docker's default profile forbids.
      options: --security-opt seccomp=unconfined
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - run: ./cluster.sh setup
      - run: .ci/thread-sanitizer
  # The optimizer shortens lifetimes, on which suspended calls depend, and drops the checks for overlapping accesses.
  optimized:
    runs-on: ubuntu-latest
    container: swift:6.3-bookworm
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - run: ./cluster.sh setup
      - run: REDLOCK_LONG_CHECKS=1 swift test -c release -Xswiftc -enable-testing --disable-xctest --filter '^Redlock(|Core|Node|Integration)Tests\.'
  traits:
    runs-on: ubuntu-latest
    container: swift:6.3-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
      - run: ./cluster.sh setup
      - run: .ci/traits
