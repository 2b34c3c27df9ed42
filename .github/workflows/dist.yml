# Publishes a tag of make release, such as v1.2.3: its files as a release of this repository, and its
# image in this repository's container registry. If the owner has set the variables, it also publishes the
# test packages to PyPI and npm: see "Release" in CONTRIBUTING.md.
# This workflow passes actionlint, but has not run on GitHub yet.
name: dist

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: write
  packages: write

jobs:
  dist:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the other tags decide whether this release is the latest
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x # go.mod's 1.27.0 lacks later fixes
          check-latest: true
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: docker/setup-qemu-action@v3
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          DEBIAN_IMAGE: debian:12-slim
        run: |
          printf %s "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          make publish VERSION="${GITHUB_REF_NAME#v}" HOMEPAGE="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" REGISTRY="ghcr.io/$GITHUB_REPOSITORY"

  # Only these jobs may request the tokens of trusted publishing, and they build nothing.
  pypi:
    needs: dist
    if: vars.PUBLISH_TO_PYPI == 'true'
    runs-on: ubuntu-24.04
    environment: pypi
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: astral-sh/setup-uv@v7
      - env:
          GH_TOKEN: ${{ github.token }}
        run: gh release download "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --pattern '*.whl' --dir bin/dist
      - name: Publish
        run: uv publish --trusted-publishing always bin/dist/*.whl

  npm:
    needs: dist
    if: vars.PUBLISH_TO_NPM == 'true'
    runs-on: ubuntu-24.04
    environment: npm
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - env:
          GH_TOKEN: ${{ github.token }}
        run: gh release download "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --pattern '*.tgz' --dir bin/dist
      - name: Publish
        run: deploy/publish-npm bin/dist "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
