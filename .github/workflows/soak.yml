# Runs every suite of make soak in a job of its own, and checks the dependencies for known
# vulnerabilities.
name: soak

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        run: echo "suites=$(.ci/soak list | jq --raw-input --null-input --compact-output '[inputs]')" >>"$GITHUB_OUTPUT"

  soak:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 170 # the longest suite has 140
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # rolling upgrades build the released commits
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          cache-dependency-path: "**/go.sum"
      - uses: mamba-org/setup-micromamba@v2 # for .ci/install
      # Network namespaces and mounts need root. Rust and the caches are in the runner's HOME.
      - run: sudo env "HOME=$HOME" "PATH=$PATH" CI=true make soak SUITES=${{ matrix.suite }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: ${{ matrix.suite }}
          path: bin/soak

  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...
