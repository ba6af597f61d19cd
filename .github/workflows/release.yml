# Builds a tag with `release/build`, and uploads the folder as a draft release.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  RELEASE_URL: ${{ github.server_url }}/${{ github.repository }}/releases/download/${{ github.ref_name }}/
  # The link-time optimisations for two architectures need 20 GB of memory together, and a runner has at most 16.
  CARGO_BUILD_JOBS: 1

jobs:
  macos:
    runs-on: macos-15
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: rustup target add {aarch64,x86_64}-apple-darwin
      - run: release/build "$GITHUB_REF_NAME" "$RELEASE_URL" dist
      - run: target/aarch64-apple-darwin/dist/mesoform --version
      - uses: actions/upload-artifact@v6
        with:
          name: macos
          path: dist

  linux:
    needs: macos
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: macos
          path: target/macos
      - name: Install the build tools
        run: |
          rustup target add {aarch64,x86_64}-unknown-linux-musl
          sudo apt-get update
          sudo apt-get install -y gcc-aarch64-linux-gnu libc6-dev-arm64-cross
          tests/oracles/packagers.sh >>"$GITHUB_PATH"
      - run: release/build "$GITHUB_REF_NAME" "$RELEASE_URL" dist target/macos/*
      - run: dist/install.sh --url "file://$PWD/dist" --dir "$RUNNER_TEMP/bin"
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: dist

  # A separate job, so that no build script of a dependency runs with write access.
  upload:
    needs: linux
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: dist
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --title "$GITHUB_REF_NAME" \
            --notes "Install it with \`curl -fsSL ${RELEASE_URL}install.sh | sh\`. CHANGELOG.md lists the changes."
