# Publishes the documentation site to GitHub Pages: from main until the first release, and then from each release's tag.
# In the repository settings, set the Pages source to "GitHub Actions", and let `v*` tags deploy to `github-pages`.
name: Docs

on:
  push:
    branches: [main]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: docs

env:
  RUSTUP_TOOLCHAIN: 1.100.1

jobs:
  releases:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      count: ${{ steps.list.outputs.count }}
    steps:
      - id: list
        run: |
          count="$(gh release list --exclude-drafts --exclude-pre-releases --json tagName --jq length)"
          echo "count=$count" >>"$GITHUB_OUTPUT"
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

  build:
    needs: releases
    # A build from main says that nothing is published, so it must not replace a release's site.
    if: github.ref_type == 'tag' || needs.releases.outputs.count == '0'
    runs-on: ubuntu-24.04
    container: rust:1.100.1-bookworm
    timeout-minutes: 30
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - if: github.ref_type == 'tag'
        run: scripts/stamp "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26.15.1
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          micromamba-version: 2.9.0-0
      - uses: actions/configure-pages@45bfe0192ca1faeb007ade9deae92b16b8254a0d # v6.0.0
        id: pages
      - run: rustup component add clippy
      - run: scripts/test extended docs
        env:
          AUTHRAI_DOCS_URL: ${{ steps.pages.outputs.base_url }}
          AUTHRAI_REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
      - uses: actions/upload-pages-artifact@184611a949513b20f61dfa428290541c8711cfdf # v5.0.1
        with:
          path: target/docs/site

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/deploy-pages@368f82528645a54fb793d4d04e342629a3f51346 # v5.0.1
        id: deployment
