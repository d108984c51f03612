# .ci/run is the whole gate, and runs anywhere.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      # Tests mount loop devices, and create network namespaces.
      options: --privileged
      volumes: ["/dev:/dev"]
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          environment-name: languages
          create-args: gcc=16 go-nocgo=1.27 maven=3.10 openjdk=25 pip python=3.15
      - run: echo "$MAMBA_ROOT_PREFIX/envs/languages/bin" >>"$GITHUB_PATH"
      # The checkout belongs to another user than the container's, and the installation tests clone it.
      - run: git config --global --add safe.directory '*'
      - run: .ci/run
  # The rest of the suite needs Linux.
  install:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - run: npm install --global npm@12
      - run: npm test -- scripts/test/install apps/gateway/test/config/files apps/gateway/test/config/folders e2e/docs/readme/example
      - run: npm run test:long -- scripts/test/install
