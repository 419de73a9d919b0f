# Makes a draft release of a tag with scripts/release. ../RELEASING.md says how to supply the key.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

defaults:
  run:
    shell: bash

jobs:
  # It runs the build scripts of every dependency, so it gets neither the key nor a token that writes.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    permissions:
      contents: read
    container:
      # Debian 12: the program needs a glibc as new as that of its build.
      image: rust:1.100.1-bookworm
      # For the namespaces of buildah.
      options: --privileged
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
          package-manager-cache: false
      - name: Install the tools
        run: |
          git config --global --add safe.directory "$PWD"
          dpkg --add-architecture arm64
          apt-get update
          apt-get upgrade -y
          apt-get install -y --no-install-recommends buildah cmake jq crossbuild-essential-arm64 qemu-user libc6:arm64
          rustup toolchain install
          rustup target add aarch64-unknown-linux-gnu
          cargo install --locked cargo-deny@0.22.3
      - name: Check and build
        run: |
          scripts/release --unsigned --out target/draft/files | tee "$RUNNER_TEMP/release.log"
          grep -E '^The (checks|upstreams|security advisories)' "$RUNNER_TEMP/release.log" | sort -u > target/draft/notes.md
      - uses: actions/upload-artifact@b7c566a772e6b6bfb58ed0dc250532a479d7789f # v6.0.0
        with:
          name: draft
          path: target/draft
          if-no-files-found: error

  sign:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          name: draft
          path: target/draft
      - name: Push the image
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          printenv GH_TOKEN | buildah login --username "$GITHUB_ACTOR" --password-stdin ghcr.io
          scripts/release.d/push target/draft/files "ghcr.io/$GITHUB_REPOSITORY"
      - name: Sign
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
          RELEASE_KEY_PASSPHRASE: ${{ secrets.RELEASE_KEY_PASSPHRASE }}
          RELEASE_KEY_FINGERPRINT: ${{ vars.RELEASE_KEY_FINGERPRINT }}
        run: |
          GNUPGHOME=$(mktemp -d)
          export GNUPGHOME
          trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
          printf '%s\n' "$RELEASE_KEY_PASSPHRASE" > "$GNUPGHOME/passphrase"
          printf '%s\n' batch 'pinentry-mode loopback' "passphrase-file $GNUPGHOME/passphrase" > "$GNUPGHOME/gpg.conf"
          printenv RELEASE_KEY | gpg --import
          scripts/release --key "$RELEASE_KEY_FINGERPRINT" --sign-only --out target/draft/files
      - name: Make the draft
        env:
          GH_TOKEN: ${{ github.token }}
          IS_CANDIDATE: ${{ contains(github.ref_name, '-') }}
        run: >
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --prerelease="$IS_CANDIDATE"
          --title "Capstan ${GITHUB_REF_NAME#v}" --notes-file target/draft/notes.md
          target/draft/files/{capstan[-_]*,SHA256SUMS,SHA256SUMS.asc,release-key.gpg}
