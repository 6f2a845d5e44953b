# Tests a tag, builds it on every platform and publishes it. A manual run publishes nothing. .github/RELEASING.md lists
# the one-time setup.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: 1.100.1
  REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    strategy:
      matrix:
        include:
          # Files without an architecture in their name are taken from the first platform.
          - { platform: linux-amd64, runner: ubuntu-24.04, files: "*" }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm, files: "*arm64*" }
          - { platform: macos-arm64, runner: macos-15, files: "*arm64*" }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - if: github.event_name == 'push'
        run: |
          scripts/release --check "$GITHUB_REF_NAME"
          scripts/fixtures --check
          scripts/stamp "$REPOSITORY_URL"
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26.15.1
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with:
          micromamba-version: 2.9.0-0
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component llvm-tools
      - uses: actions/configure-pages@45bfe0192ca1faeb007ade9deae92b16b8254a0d # v6.0.0
        id: pages
      - run: scripts/release
        env:
          AUTHRAI_DOCS_URL: ${{ steps.pages.outputs.base_url }}
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.platform }}
          path: |
            target/dist/files/${{ matrix.files }}
            target/dist/files/authrai_cli-*.whl
          if-no-files-found: error
      # This runs other people's packages, so it follows the upload.
      - if: runner.os == 'Linux'
        run: |-
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends buildah python3-venv
          sudo env "PATH=$PATH" "RUSTUP_HOME=$(rustup show home)" "RUSTUP_TOOLCHAIN=$RUSTUP_TOOLCHAIN" \
            scripts/release --smoke

  gather:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: "{linux,macos}-*"
          path: files
          merge-multiple: true
      - run: |
          rm SHA256SUMS
          sums="$(sha256sum -- *)"
          echo "$sums" | tee SHA256SUMS
        working-directory: files
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: release
          path: files

  # The registries follow this job, one job each, so that a failed one can be rerun alone.
  github:
    if: github.event_name == 'push'
    needs: [test, gather]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: release
      - uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-checksums: SHA256SUMS
      - run: |
          [[ "$GITHUB_REF_NAME" == *-* ]] && prerelease=true || prerelease=false
          gh release create "$GITHUB_REF_NAME" ./* --repo "$GITHUB_REPOSITORY" --verify-tag --prerelease="$prerelease" \
            --notes "See the [changelog]($REPOSITORY_URL/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
        env:
          GH_TOKEN: ${{ github.token }}

  ghcr:
    needs: github
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      attestations: write
      id-token: write
      packages: write
    steps:
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: release
      - id: push
        run: |
          version="${GITHUB_REF_NAME#v}" registry="ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
          image="$registry/authrai"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for architecture in amd64 arm64; do
            skopeo copy "docker-archive:authrai_${version}_$architecture.image.tar" \
              "docker://$image:$version-$architecture"
          done
          docker manifest create "$image:$version" "$image:$version"-{amd64,arm64}
          digest="$(docker manifest push "$image:$version" | tail -n 1)"
          helm push "authrai-$version.tgz" "oci://$registry/charts"
          printf 'image=%s\ndigest=%s\n' "$image" "$digest" >>"$GITHUB_OUTPUT"
        shell: bash
        env:
          TOKEN: ${{ github.token }}
      - uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-name: ${{ steps.push.outputs.image }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true
          create-storage-record: false

  pypi:
    needs: github
    strategy:
      fail-fast: false
      matrix:
        project: [authrai, authrai_cli]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    # PyPI allows only one pending publisher per workflow and environment.
    environment: pypi-${{ matrix.project }}
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: release
      - run: mkdir dist && find . -maxdepth 1 -name '${{ matrix.project }}-[0-9]*' ! -name '*.tgz' -exec mv {} dist \;
      - uses: pypa/gh-action-pypi-publish@7245906fb61fa33a13554f9d5fb856fe61758086 # v1.14.3
        with:
          skip-existing: true

  npm:
    needs: github
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: release
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26.15.1
          registry-url: https://registry.npmjs.org
          package-manager-cache: false
      # npm authenticates with this job's OIDC token, and adds provenance.
      # The launcher follows its binaries. A rerun skips what is already published.
      - run: |
          version="${GITHUB_REF_NAME#v}"
          [[ "$version" == *-* ]] && tag=next || tag=latest
          for name in sdk cli-{linux-x64,linux-arm64,darwin-arm64} cli; do
            [[ "$(npm view "@authrai/$name@$version" version 2>/dev/null)" == "$version" ]] ||
              npm publish "./authrai-$name-$version.tgz" --access public --tag "$tag"
          done

  crates:
    needs: github
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: read
      id-token: write
    env:
      # Only for the first release: a crate must exist before it can have a trusted publisher.
      HAS_FIRST_TOKEN: ${{ secrets.FIRST_CRATES_TOKEN != '' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: scripts/stamp "$REPOSITORY_URL"
      - if: env.HAS_FIRST_TOKEN == 'false'
        uses: rust-lang/crates-io-auth-action@3268eb413133e2960fa4ae0e963ca76380c54cd9 # v1.0.6
        id: trusted
      # scripts/release has already verified the crate, so no dependency's build script runs with the token.
      - run: cargo publish --locked --allow-dirty --no-verify --package authrai-client
        env:
          CARGO_REGISTRY_TOKEN: ${{ steps.trusted.outputs.token || secrets.FIRST_CRATES_TOKEN }}

  # The site shows the install commands only once they work, and not for a pre-release.
  docs:
    if: ${{ !contains(github.ref_name, '-') }}
    needs: [ghcr, pypi, npm, crates]
    permissions:
      contents: read
      id-token: write
      pages: write
    uses: ./.github/workflows/docs.yml
