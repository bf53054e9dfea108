# The checks and the tests that need only Go and npm. .ci/run adds the tests with Kafka and other programs.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        target: [check, test]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          # packaging/build needs a later patch release than go.mod names, and the runner may have cached an earlier one.
          go-version: "1.27"
          check-latest: true
      - uses: actions/setup-node@v5
        if: matrix.target == 'check'
        with:
          node-version: 26
      - run: make ${{ matrix.target }}
