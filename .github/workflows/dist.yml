# Builds the archives and packages of a tag such as v1.2.3, and keeps them as an artifact of the run.
# This workflow passes actionlint, but has not run on GitHub yet.
name: dist

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  dist:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      - run: make dist VERSION="${GITHUB_REF_NAME#v}" HOMEPAGE="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - uses: actions/upload-artifact@v4
        with:
          name: weir-${{ github.ref_name }}
          path: bin/dist
          if-no-files-found: error
