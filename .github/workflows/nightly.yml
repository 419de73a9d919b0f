# Runs the slices that are red or stalest, and commits their results, so that the next night goes on with others.
# It also compares Capstan with its upstreams.
name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions: {}

concurrency:
  group: nightly

defaults:
  run:
    shell: bash

jobs:
  # It fails on a difference. The run's summary has the commits that are to be read.
  upstream:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
          package-manager-cache: false
      # Indented, other people's words are plain text in the summary.
      - run: scripts/upstream | sed 's/^/    /' | tee "$GITHUB_STEP_SUMMARY"

  # It runs the build scripts of every dependency, so it gets no token that writes.
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    permissions:
      contents: read
    container:
      # Debian 13 has the Compose that the steps need, and a Go that can fetch a newer one.
      image: rust:1.100.1-trixie
      # Steps make network namespaces, images and a machine with systemd.
      options: --init --privileged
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
      # In a Debian container, it finds only the versions that the runner has already.
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version-file: .python-version
      - name: Install the tools
        run: |
          git config --global --add safe.directory "$PWD"
          rustup toolchain install
          apt-get update
          apt-get install -y --no-install-recommends docker-compose
          scripts/setup
          scripts/vectors
      # A slice's builds are not in its budget, and the job must still have time to hand over the results.
      - run: scripts/everything --minutes 240
        timeout-minutes: 320
      - name: Note the results
        if: ${{ !cancelled() }}
        run: git diff -- scripts/results.tsv node/tools/bench/figures.tsv > results.patch
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        if: ${{ !cancelled() }}
        with:
          name: results
          path: results.patch
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        if: ${{ !cancelled() }}
        with:
          name: logs
          path: .everything/logs
          include-hidden-files: true

  # A red result is kept too: it runs first the next night, and stops a release.
  record:
    needs: check
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          ref: ${{ github.ref }}
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          name: results
          path: ${{ runner.temp }}
      - name: Commit the results
        run: |
          git apply --allow-empty --include=scripts/results.tsv --include=node/tools/bench/figures.tsv "$RUNNER_TEMP/results.patch"
          git diff --quiet && exit
          git config user.name "github-actions[bot]"
          git config user.email "41898282+github-actions[bot]@users.noreply.github.com"
          git commit -m "Record the results of the night" -- scripts/results.tsv node/tools/bench/figures.tsv
          git push
