name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        target: [check, test, test-integration, race-changed] # those of .ci/run
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The Makefile installs Debian's packages, and end-to-end tests make network namespaces.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
    env:
      REQUIRE_VULNERABILITY_DATABASE: 1
      BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build earlier releases
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - id: go
        run: |
          {
            echo "version=$(go env GOVERSION)"
            echo "build=$(go env GOCACHE)"
            echo "modules=$(go env GOMODCACHE)"
          } >>"$GITHUB_OUTPUT"
      # The build cache holds no test results, because .ci/run passes -count=1. The Makefile has the flags, and tools.mk the versions of tools.
      - uses: actions/cache@v4
        with:
          path: |
            ${{ steps.go.outputs.build }}
            ${{ steps.go.outputs.modules }}
          key: ${{ steps.go.outputs.version }}-${{ runner.arch }}-${{ matrix.target }}-${{ hashFiles('go.sum', 'Makefile', 'scripts/setup/tools.mk') }}
          restore-keys: ${{ steps.go.outputs.version }}-${{ runner.arch }}-${{ matrix.target }}-
      - run: .ci/run ${{ matrix.target }}
