# This workflow passes actionlint, but has not run on GitHub yet. The tests have never run on macOS
# or on Windows itself, so those two jobs report without failing the workflow.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # make lint compares with an earlier commit
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          cache-dependency-path: "**/go.sum"
      - uses: mamba-org/setup-micromamba@v2 # for .ci/install
      # Faults of links and disks need root. Rust and the caches are in the runner's HOME.
      - run: sudo env "HOME=$HOME" "PATH=$PATH" CI=true .ci/run

  macos:
    runs-on: macos-15
    continue-on-error: true
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          cache-dependency-path: "**/go.sum"
      - run: make test

  windows:
    runs-on: windows-2025
    continue-on-error: true
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
      - name: The tests that pass in Wine
        shell: bash
        run: |
          status=0
          while read -r -a row; do
            go test -short -timeout 15m "./${row[0]}" "${row[@]:1}" </dev/null || status=1
          done <compat-tests/windows/testdata/packages.txt
          exit "$status"
