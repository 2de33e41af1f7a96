name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: |
          steps=$(make --silent verify-steps | jq -Rnc '[inputs | if . == "chaos" then "chaos SHARD=\(1, 2, 3)/3" else . end]')
          echo "steps=$steps" >>"$GITHUB_OUTPUT"

  verify:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # As in ci.yml.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
    env:
      REQUIRE_PACKAGES: 1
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
      # Only these two use more tools than their targets install.
      - if: matrix.step == 'race' || matrix.step == 'e2e'
        run: make full-tools
      - run: make VERBOSE=-v ${{ matrix.step }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ strategy.job-index }}
          path: bin/_artifacts
          if-no-files-found: ignore
