# For a pull request: runs .ci/run, on the Debian release whose packages the tests install.
name: CI

on:
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    container:
      image: rust:1.100-bookworm
      # The testbed makes network namespaces, loop devices and containers of its own.
      options: --privileged --init --shm-size 1g
      volumes:
        - /dev:/dev
        - /var/lib/docker
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          # The suite `upgrade` builds the last release's commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install what tests/packages expects, and start Docker
        run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
          apt-get update
          apt-get install -y --no-install-recommends docker.io iptables python3-venv
          nohup dockerd > /var/log/dockerd.log 2>&1 &
          timeout 60 sh -c 'until docker info > /dev/null 2>&1; do sleep 1; done'
      - run: .ci/run
