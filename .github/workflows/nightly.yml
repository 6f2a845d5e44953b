# Runs the checks that are too slow for every change, plus the advisory check, whose result changes over time.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        part: [advisories, rust, randomized, release, python, dashboard, chaos]
    runs-on: ubuntu-24.04
    container: rust:1.95.0-bookworm
    timeout-minutes: 90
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
      - run: micromamba run --name tests scripts/test nightly ${{ matrix.part }}

  # This part runs outside a container, so that it uses the runner's Docker engine and the real base images.
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends lintian
      - run: docker info && scripts/test nightly image
