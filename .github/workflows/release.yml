# Pushing the tag of the version in Cargo.toml, such as v1.2.3, builds the packages, tries them on
# both processors, and attaches them to a release.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      - name: Check that the tag names this version
        run: |
          version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
          if [[ $GITHUB_REF_NAME != "v$version" ]]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but Cargo.toml has version $version"
            exit 1
          fi
      - name: Install the tools
        run: |
          rustup toolchain install 1.95 --profile minimal --target aarch64-unknown-linux-gnu
          rustup default 1.95
          sudo apt-get update
          sudo apt-get install --yes binutils-aarch64-linux-gnu
      - run: scripts/dist packages
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: packages/
          if-no-files-found: error

  try:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      # The test installs an earlier release of the client from the history.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: packages
      - run: scripts/suites/dist --no-crate packages/*"$(uname -m)"*.whl packages/*"$(uname -m)"*.tar.gz

  publish:
    needs: try
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: packages
          path: packages
      - name: Attach the packages, and publish the release
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
          NOTES: >-
            Packages for Linux on x86-64 and aarch64. See docs/how-to/install.md to install them,
            and CHANGELOG.md for what has changed.
        # A published release may be immutable, so it stays a draft until it has its files.
        run: |
          if ! gh release view "$GITHUB_REF_NAME" >/dev/null; then
            gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "$NOTES"
          fi
          gh release upload "$GITHUB_REF_NAME" --clobber packages/*
          gh release edit "$GITHUB_REF_NAME" --draft=false
