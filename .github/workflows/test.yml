# Runs the quick tests on three systems, and each other stage of .ci/run as a job of its own.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { system: Linux x64, runner: ubuntu-24.04 }
          - { system: Linux arm64, runner: ubuntu-24.04-arm }
          - { system: macOS, runner: macos-15 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      # `npm test` installs the packages and builds the projects itself.
      - run: npm test

  stage:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [long, one-loopback, new-user]
    runs-on: ubuntu-24.04
    # .ci/run needs Debian 12 and root. The tests make networks and mount disks, and an init process must reap the nodes that they kill.
    container:
      image: node:26-bookworm
      options: --privileged --init
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The runner's user owns the checkout, and Git refuses such a directory to root.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run ${{ matrix.stage }}
