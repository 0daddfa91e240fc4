name: tools
description: Installs Rust, Node.js, and micromamba, with which xtask gets the tools that it pins.
runs:
  using: composite
  steps:
    - run: rustup toolchain install
      shell: bash
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
