# No host has run this workflow yet; only actionlint has checked it.
name: checks

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  every-change:
    uses: ./.github/workflows/ci-run.yml

  # As an ordinary user, with nothing installed but Rust.
  cargo-test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo test --locked --no-fail-fast
