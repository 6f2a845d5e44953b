# Builds the files of a release for a tag. A maintainer publishes them.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  build:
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
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends jq
      # The checkout belongs to another user than the container's, and scripts/release asks Git for its date.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: scripts/release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/dist/files
