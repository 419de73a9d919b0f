# What `.ci/run` checks, as three jobs side by side, and the manual as a book. It runs the code of strangers, so it has no secret and can only read.
name: Checks

on:
  pull_request:
  # A pull request can restore the cache of main, and not that of another.
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  check:
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: [lints, tests, network]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # Debian 13 has the Node.js and the Python that the scripts need.
      image: rust:1.95.0-trixie
      # Tests start processes that outlive their parents, trace others, and mount an /etc of their own.
      options: --init --cap-add SYS_PTRACE --cap-add SYS_ADMIN --security-opt apparmor=unconfined
    env:
      CARGO_INCREMENTAL: 0
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - name: Install the toolchain
        run: |
          git config --global --add safe.directory "$PWD"
          rustup toolchain install
      # The checkout's files are newer than the cache, so our own crates are built again and only the dependencies are reused.
      - uses: actions/cache@cdf6c1fa76f9f475f3d7449005a359c84ca0f306 # v5.0.3
        with:
          path: |
            /usr/local/cargo/registry
            ~/.npm
            target/debug/.fingerprint
            target/debug/build
            target/debug/deps/*.d
            target/debug/deps/lib*
            .vectors
          key: ${{ matrix.part }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml', 'scripts/vectors.d/sets.mjs') }}
      - name: Fetch the reference vectors
        if: matrix.part == 'tests'
        run: |
          apt-get update
          apt-get install -y --no-install-recommends python3-venv
          scripts/setup
          scripts/vectors
      - run: scripts/test --part ${{ matrix.part }}

  book:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - run: cargo install --locked mdbook --version 0.5.2
      - run: scripts/book
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: manual
          path: target/book
