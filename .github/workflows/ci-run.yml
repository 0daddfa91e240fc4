# Runs .ci/run for the other workflows.
# No host has run this workflow yet; only actionlint has checked it.
name: ci-run

on:
  workflow_call:
    inputs:
      full:
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 300 || 90 }}
    # The tests install Debian's packages and create network namespaces, so they need root.
    container:
      image: rust:1-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The earlier releases are built from history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      - run: .ci/run ${{ inputs.full && '--full' || '' }}
