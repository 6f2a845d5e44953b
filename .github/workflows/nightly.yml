# Runs the checks that are too slow for every change, and those whose result changes over time.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        part: [advisories, outdated, rust, randomized, release, counts, python, dashboard, chaos]
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The upgrade rehearsal builds the last release from its commit.
          fetch-depth: 0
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
      - run: micromamba run --name tests scripts/test nightly ${{ matrix.part }}

  # This part runs outside a container, so that it uses the runner's Docker engine and the real base images.
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends lintian
      - run: docker info && scripts/test nightly image
