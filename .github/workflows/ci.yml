name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.ref }}
  cancel-in-progress: true
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm # Debian 12, with git and the Go that the lint needs
      options: --init --privileged # some tests make network namespaces and mount small disks
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the lint finds the new files by the history
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 25
      - uses: actions/setup-python@v5 # it reads .python-version
      - run: |
          curl -fsSL https://archive.apache.org/dist/maven/maven-3/3.10.3/binaries/apache-maven-3.10.3-bin.tar.gz | tar -xzC /opt
          echo /opt/apache-maven-3.10.3/bin >>"$GITHUB_PATH"
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/kahuna
          key: ci-${{ github.sha }}
          restore-keys: ci-
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run
