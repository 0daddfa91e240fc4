name: tools
description: Installs Rust, and micromamba, with which xtask gets the tools that it pins.
runs:
  using: composite
  steps:
    - run: rustup toolchain install
      shell: bash
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
