# For a tag such as v0.7.0: builds the packages and the container image, tries and attests each, and
# then publishes the release. The logic is in cluster/packaging, where it can be run without GitHub.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

concurrency: release-${{ github.ref }}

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
    container: rust:1.100-bookworm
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
      - run: apt-get update && apt-get install -y --no-install-recommends debhelper python3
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
          name: packages-${{ runner.arch }}
          path: target/packages/
          if-no-files-found: error

  assemble:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          pattern: packages-*
          path: packages
      - name: Write the install script and the checksums
        run: |
          address=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME
          cluster/packaging/assemble "${GITHUB_REF_NAME#v}" "$address" files packages/*
      - uses: actions/upload-artifact@v6
        with:
          name: files
          path: files/
          if-no-files-found: error

  # Not in a container: the package needs systemd, and the image needs Docker.
  try:
    needs: assemble
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, architecture: amd64 }
          - { runner: ubuntu-24.04-arm, architecture: arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    env:
      IMAGE: shoal:${{ matrix.architecture }}
      SHOAL_IMAGE_SOURCE: ${{ github.server_url }}/${{ github.repository }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: files
          path: files
      - run: cluster/packaging/try tarball files
      - run: cluster/packaging/try package files
      - run: cluster/packaging/try image files "$IMAGE"
      - run: docker save --output image.tar "$IMAGE"
      - uses: actions/upload-artifact@v6
        with:
          name: image-${{ matrix.architecture }}
          path: image.tar
          if-no-files-found: error

  publish:
    needs: try
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      artifact-metadata: write
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: files
          path: files
      - uses: actions/download-artifact@v7
        with:
          pattern: image-*
          path: images
      # This fails for a published release, before its image could be replaced.
      - name: Create a draft
        run: cluster/packaging/publish draft "${GITHUB_REF_NAME#v}"
      - name: Push the image
        id: image
        run: |
          # Registries accept only lower case.
          name=ghcr.io/${GH_REPO,,}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          digest=$(cluster/packaging/publish image "${GITHUB_REF_NAME#v}" "$name" images/*/image.tar)
          printf 'name=%s\ndigest=%s\n' "$name" "$digest" >> "$GITHUB_OUTPUT"
      - name: Attest the files
        id: attest-files
        uses: actions/attest@v4
        with:
          subject-path: files/*
      - name: Attest the image
        id: attest-image
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
      - name: Upload the files with the attestations, and publish
        env:
          FILES_BUNDLE: ${{ steps.attest-files.outputs.bundle-path }}
          IMAGE_BUNDLE: ${{ steps.attest-image.outputs.bundle-path }}
          IMAGE: ${{ steps.image.outputs.name }}@${{ steps.image.outputs.digest }}
        run: |
          cp "$FILES_BUNDLE" files/files.sigstore.json
          cp "$IMAGE_BUNDLE" files/image.sigstore.json
          cluster/packaging/publish release "${GITHUB_REF_NAME#v}" "$IMAGE" files
