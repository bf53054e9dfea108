# The checks and the two tiers of tests that .ci/run has, each in a job of its own.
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

  interop:
    name: make test-interop
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # test/setup names Debian's packages, and the tests need root for namespaces, mounts and loop devices.
    container:
      image: debian:12
      options: --privileged --init --volume /dev:/dev
    steps:
      - name: Install the tools of the checkout and the race detector
        run: |
          apt-get update -q
          apt-get install -y -q --no-install-recommends bzip2 ca-certificates curl e2fsprogs gcc git libc6-dev make procps
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the tests build the previous release
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install Java, Maven and Python
        run: |
          micromamba create -y -q -p /opt/tools --override-channels -c conda-forge openjdk=25 maven "python=$(cat .python-version)"
          echo /opt/tools/bin >>"$GITHUB_PATH"
          echo JAVA_HOME=/opt/tools/lib/jvm >>"$GITHUB_ENV"
      # The container's own /tmp is on overlayfs.
      - run: TMPDIR="$RUNNER_TEMP" make test-interop
