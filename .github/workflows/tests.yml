name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: weft test ${{ matrix.suite }}
    runs-on: ubuntu-24.04
    # The tests need Debian's archive, and make namespaces, cgroups and overlay mounts. The volumes give them a file
    # system that is no overlay itself. A privileged container also has the runner's /dev/kvm, for the kernel suite.
    container:
      image: debian:12
      options: --privileged --init --cgroupns=host --tmpfs /run:exec --volume /tmp --volume /var
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        # Changes get the first tier. The long suites run at night, or on request.
        suite: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '["first --strict"]'
          || '["all --strict --shard 1/2", "all --strict --shard 2/2", "kernel --strict",
          "mutation", "search --minutes 120", "faults --minutes 20", "simulated-faults --minutes 20", "fuzz --minutes 20"]') }}
    steps:
      - run: apt-get update && apt-get install -y git ca-certificates && git config --system safe.directory '*'
      - uses: actions/checkout@v7
        with:
          # The tests of upgrades build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: ./weft test ${{ matrix.suite }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failures-${{ strategy.job-index }}
          path: .weft/failures
          include-hidden-files: true
          if-no-files-found: ignore
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: results-${{ strategy.job-index }}
          path: .weft/results
          include-hidden-files: true
          if-no-files-found: ignore
