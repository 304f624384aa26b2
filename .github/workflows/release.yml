name: Release

on:
  push:
    tags: ["v*"]
  # A run on request also gets the long test suites. On a branch it attaches nothing.
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/tests.yml

  build:
    runs-on: ubuntu-24.04
    # The packages take etcd, restic and HAProxy from Debian's archive.
    container: debian:13
    timeout-minutes: 60
    steps:
      - run: apt-get update && apt-get install -y git ca-certificates && git config --system safe.directory '*'
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag, the version and the changelog agree
        if: github.ref_type == 'tag'
        run: |
          test "v$(./weft version | cut -d' ' -f2)" = "$GITHUB_REF_NAME"
          test "$(grep -m1 '^## ' CHANGELOG.md)" = "## ${GITHUB_REF_NAME#v}"
      - run: ./weft package --locked --source
      - name: Check that another clone gives the same packages
        run: |
          umask 077
          git clone --quiet . /tmp/again
          /tmp/again/weft package --locked /tmp/again/dist
          diff dist/SHA256SUMS /tmp/again/dist/SHA256SUMS
      - run: tar -C dist --remove-files -cf dist/bundled-sources.tar source
      - uses: actions/upload-artifact@v7
        with:
          name: dist
          path: dist
          compression-level: 0

  install:
    needs: build
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        format: [deb, rpm, tar]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - name: Remove the runner's Docker, but not its containerd
        run: |
          sudo systemctl stop docker.socket docker.service
          sudo apt-get update
          sudo apt-get purge -y '?installed ?name(^docker-ce)' '?installed ?name(^moby-engine)' '?installed ?name(^moby-cli)'
          sudo rm -rf /var/lib/docker /etc/docker
          sudo ip link delete docker0 || true
          sudo apt-get install -y busybox-static nftables rpm
          sudo nft flush ruleset
      - if: matrix.format != 'rpm'
        run: sudo sh dist/install.sh --format ${{ matrix.format }}
      # rpm does not know the packages that apt has installed.
      - if: matrix.format == 'rpm'
        run: sudo rpm --install --nodeps dist/*."$(uname -m)".rpm
      - run: |
          /usr/lib/weft/etcd --version
          /usr/lib/weft/restic version
          sudo tools/package/smoke-test "$(hostname -I | cut -d' ' -f1)"
      - if: failure()
        run: sudo journalctl --unit weftd --no-pager

  npm:
    needs: build
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, package: weft }
          - { runner: ubuntu-24.04, package: weft-client }
          - { runner: macos-latest, package: weft-client }
          - { runner: windows-latest, package: weft-client }
    steps:
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - shell: bash
        run: npm install --global ./dist/${{ matrix.package }}-[0-9]*.tgz && weft version

  # Only this job may write, and it runs no code of the project or its dependencies.
  attach:
    if: github.ref_type == 'tag'
    needs: [test, install, npm]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      id-token: write
      attestations: write
      artifact-metadata: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: dist
          path: dist
      - uses: actions/attest@v4
        with:
          subject-path: dist/*
      - run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 || gh release create "$GITHUB_REF_NAME" --verify-tag \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
          gh release upload "$GITHUB_REF_NAME" --clobber dist/*
