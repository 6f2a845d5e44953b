# Runs the two tiers of .ci/run in parallel. The first one also runs on Arm and macOS.
name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  # The oldest version that Cargo.toml allows, so that a new Clippy lint cannot fail an unrelated change.
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # This image has Rust and a C compiler, but no curl, jq, Git, Python, Node.js or nextest.
    container: rust:1.95.0-slim-bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: rustup component add clippy rustfmt
      - run: scripts/test

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      # /bin/bash is Bash 3.2, which ships with every Mac.
      - run: /bin/bash scripts/dashboard
      - run: /bin/bash scripts/test
      - name: scripts/dev starts a node
        run: |
          /bin/bash scripts/dev &
          curl --fail --silent --retry 900 --retry-delay 1 --retry-all-errors http://127.0.0.1:8080/readyz
          kill $!
          wait $!

  extended:
    runs-on: ubuntu-24.04
    container: rust:1.95.0-bookworm
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: tests
          create-args: cargo-nextest=0.9.132
          condarc: "channels: [conda-forge]"
      - run: rustup component add clippy rustfmt
      - run: micromamba run --name tests scripts/test extended
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with:
          name: timings
          path: |
            target/nextest/*/junit.xml
            target/pytest.xml
