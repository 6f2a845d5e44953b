# Runs the two tiers of .ci/run in parallel. The first one also runs on Arm and macOS.
name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: test-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  # The oldest version that Cargo.toml allows, so that a new Clippy lint cannot fail an unrelated change.
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # This image has Rust and a C compiler, but no curl, jq, Git, Python, Node.js or nextest.
    container: rust:1.100.1-slim-bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: rustup component add clippy rustfmt
      - run: scripts/test

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26.15.1
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      # /bin/bash is Bash 3.2, which ships with every Mac.
      - run: /bin/bash scripts/dashboard
      - run: /bin/bash scripts/test
        env:
          # No other job lints the code that only macOS compiles.
          RUSTC_WORKSPACE_WRAPPER: ${{ github.workspace }}/tests/tools/clippy
      - name: scripts/dev starts a node
        run: |
          /bin/bash scripts/dev &
          curl --fail --silent --retry 900 --retry-delay 1 --retry-all-errors http://127.0.0.1:8080/readyz
          kill $!
          wait $!

  extended:
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26.15.1
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          micromamba-version: 2.9.0-0
          environment-name: tests
          create-args: cargo-nextest=0.9.132
          condarc: "channels: [conda-forge]"
      - run: rustup component add clippy rustfmt
      - run: micromamba run --name tests scripts/test extended
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        if: ${{ !cancelled() }}
        with:
          name: timings
          path: |
            target/nextest/*/junit.xml
            target/pytest.xml
