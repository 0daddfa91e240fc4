# The slow checks, and those that can fail without a change to the code. A failure blocks the next release.
# No host has run this workflow yet; only actionlint has checked it.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/tools
      - run: cargo xtask search --seconds 3600

  full:
    uses: ./.github/workflows/ci-run.yml
    with:
      full: true
