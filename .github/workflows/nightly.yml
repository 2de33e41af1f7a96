name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  verify:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    # As in ci.yml.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
    env:
      REQUIRE_VULNERABILITY_DATABASE: 1
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - run: apt-get update -qq && apt-get install -y -qq bzip2
      - uses: mamba-org/setup-micromamba@v2 # for Trino, delta-rs, Gitea and PowerShell
        with:
          init-shell: none
      - run: make verify
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: bin/verify
