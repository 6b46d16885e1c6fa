# Builds, signs and publishes the packages of a tagged version.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  # The release stays a draft until it has all packages, because a published one may refuse uploads.
  draft:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - name: The tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(cargo metadata --no-deps --format-version 1 | jq -r '.packages[0].version')"
      - env:
          GH_TOKEN: ${{ github.token }}
        run: gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes

  packages:
    needs: draft
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v5
      - run: cargo xtask package
      # Sigstore signs the packages with this workflow's GitHub identity.
      - uses: actions/attest-build-provenance@v3
        with:
          subject-path: target/packages/aeterna*
      - name: Attach them to the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          platform=$(uname -m)
          if [ "$RUNNER_OS" = macOS ]; then platform="macos-$platform"; fi
          mv target/packages/SHA256SUMS "target/packages/SHA256SUMS-$platform"
          gh release upload --clobber "$GITHUB_REF_NAME" target/packages/*

  publish:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release edit "$GITHUB_REF_NAME" --draft=false
