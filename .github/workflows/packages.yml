# Attaches the packages to a draft release: see docs/releasing.md.
# No host has run this workflow yet; only actionlint has checked it.
name: packages

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  full:
    uses: ./.github/workflows/ci-run.yml
    with:
      full: true

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The program needs a C library at least as new as the one that it was built with.
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The checkout has another owner, and the build asks git for the commit.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup toolchain install
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: cargo xtask dist
      - name: Check that the tag names this version
        run: test "$(target/dist/osier -V)" = "osier ${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          if-no-files-found: error
          path: |
            target/dist/osier
            target/dist/Containerfile
            target/dist/SHA256SUMS
            target/dist/*.deb
            target/dist/*.tgz
            target/dist/*.whl

  # A job of its own, so that no build script runs with the right to write.
  draft:
    needs: [full, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "" ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
