# Builds, signs and publishes the packages of a tagged version.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v5
      - name: The tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(cargo metadata --no-deps --format-version 1 | jq -r '.packages[0].version')"
      - run: cargo xtask package
      # Sigstore signs the packages with this workflow's GitHub identity.
      - uses: actions/attest-build-provenance@v3
        with:
          subject-path: target/packages/aeterna*
      - name: Attach them to the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes
          mv target/packages/SHA256SUMS "target/packages/SHA256SUMS-$(uname -m)"
          gh release upload "$GITHUB_REF_NAME" target/packages/*
