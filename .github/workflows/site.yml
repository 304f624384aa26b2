name: Site

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency: site-${{ github.ref }}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      pages: read
    outputs:
      url: ${{ steps.pages.outputs.base_url }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The site is published only where GitHub Pages is enabled, with "GitHub Actions" as its source.
      - id: pages
        if: github.ref == 'refs/heads/main' && github.event.repository.has_pages
        uses: actions/configure-pages@v6
      - run: ./weft site --base "$BASE/"
        env:
          BASE: ${{ steps.pages.outputs.base_path }}
      - uses: actions/upload-pages-artifact@v5
        with:
          path: .weft/site

  publish:
    needs: build
    if: needs.build.outputs.url != ''
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ needs.build.outputs.url }}
    steps:
      - uses: actions/deploy-pages@v5
