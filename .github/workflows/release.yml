# For a tag such as v0.4.0: builds the packages, and attaches them to the release of that tag.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # The program then runs with Debian 12's glibc 2.36, which is older than the runner's.
    container: rust:1.95-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag matches the version
        run: |
          version=$(cargo pkgid --locked --package shoal | sed 's/.*[#@]//')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but Cargo.toml has version $version"
            exit 1
          fi
      - run: apt-get update && apt-get install -y --no-install-recommends debhelper
      - name: Build with profile-guided optimization, and package
        if: runner.arch == 'X64'
        run: |
          apt-get install -y --no-install-recommends nginx nghttp2-client ngtcp2-client wrk
          rustup component add llvm-tools
          cluster/packaging/optimize
          cluster/packaging/release --program target/optimize/shoal
      - name: Build and package
        if: runner.arch != 'X64'
        run: cluster/packaging/release
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.runner }}
          path: target/packages/
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v7
        with:
          path: artifacts
      - name: Merge and verify the checksums
        run: |
          cat artifacts/*/SHA256SUMS > SHA256SUMS
          mv artifacts/*/shoal* .
          sha256sum --check SHA256SUMS
      - name: Attach the files to the release
        run: |
          tag=$GITHUB_REF_NAME
          if ! gh release view "$tag" > /dev/null; then
            flags=(--verify-tag --title "Shoal ${tag#v}")
            [[ $tag != *-* ]] || flags+=(--prerelease)
            changelog=$GITHUB_SERVER_URL/$GH_REPO/blob/$tag/CHANGELOG.md
            gh release create "$tag" "${flags[@]}" --notes "See the [changelog]($changelog)."
          fi
          gh release upload "$tag" --clobber shoal* SHA256SUMS
