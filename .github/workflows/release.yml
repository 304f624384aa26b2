name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    # The packages take etcd, restic and HAProxy from Debian's archive.
    container: debian:13
    timeout-minutes: 60
    steps:
      - run: apt-get update && apt-get install -y git ca-certificates && git config --system safe.directory '*'
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag, the version and the changelog agree
        run: |
          test "v$(./weft version | cut -d' ' -f2)" = "$GITHUB_REF_NAME"
          test "$(grep -m1 '^## ' CHANGELOG.md)" = "## ${GITHUB_REF_NAME#v}"
      - run: ./weft package --source
      - run: tar -C dist --remove-files -cf dist/bundled-sources.tar source
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist
          compression-level: 0

  # Only this job may write, and it runs no code of the project or its dependencies.
  attach:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1 || gh release create "$GITHUB_REF_NAME" --verify-tag \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
          gh release upload "$GITHUB_REF_NAME" --clobber dist/*
