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
      image: rust:1.100.1-trixie
      # Tests start processes that outlive their parents, trace others, and mount an /etc of their own.
      options: --init --cap-add SYS_PTRACE --cap-add SYS_ADMIN --security-opt apparmor=unconfined
    env:
      CARGO_INCREMENTAL: 0
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
          package-manager-cache: false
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
            target/debug/build
            .vectors
          key: ${{ matrix.part }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml', 'scripts/vectors.d/sets.mjs') }}
      # In a Debian container, it finds only the versions that the runner has already.
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        if: matrix.part == 'tests'
        with:
          python-version-file: .python-version
      - name: Fetch the reference vectors
        if: matrix.part == 'tests'
        run: |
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
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
          package-manager-cache: false
      - run: cargo install --locked mdbook --version 0.5.2
      - run: scripts/book
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: manual
          path: target/book
