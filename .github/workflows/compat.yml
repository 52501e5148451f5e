name: compat

on:
  push:
    tags: ['v*']
  schedule:
    - cron: '17 3 * * 1'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    # Naming the shell turns on pipefail.
    shell: bash

jobs:
  compat:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          # The upgrade tests take earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version: 26
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version-file: .python-version
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with:
          go-version: '1.27'
          cache: false
      - uses: actions/setup-java@d1374f8ac74474200d16ef8ecee22c7ae7a51880 # v6.3.0
        with:
          distribution: temurin
          java-version: 25
      - run: rustup default 1.100
      # The runner has Docker.
      - name: Install Maven, micromamba and ev-node's testapp
        working-directory: ${{ runner.temp }}
        run: |
          mkdir bin
          curl -fsS https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/3.10.3/apache-maven-3.10.3-bin.tar.gz | tar xz
          ln -s "$PWD/apache-maven-3.10.3/bin/mvn" bin/
          "$CONDA/bin/conda" create --yes --quiet --prefix ./mamba --override-channels --channel conda-forge micromamba
          ln -s "$PWD/mamba/bin/micromamba" bin/
          git clone --quiet --depth 1 --branch v1.2.3 https://github.com/evstack/ev-node
          go build -C ev-node/apps/testapp -o "$PWD/bin/testapp" .
          echo "$PWD/bin" >>"$GITHUB_PATH"
      - name: Install GCC
        run: |
          "$CONDA/bin/conda" create --yes --quiet --prefix "$RUNNER_TEMP/gcc" --override-channels --channel conda-forge gcc=16
          echo "$RUNNER_TEMP/gcc/bin" >>"$GITHUB_PATH"
      # As root, for network namespaces and system packages.
      - run: >-
          sudo env "PATH=$PATH" "RUSTUP_HOME=$HOME/.rustup" "JAVA_HOME=$JAVA_HOME" CI=true
          .ci/compat 2>&1 | tee "$RUNNER_TEMP/tests.log"
      - if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: compat
          path: ${{ runner.temp }}/tests.log
