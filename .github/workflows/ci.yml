# .ci/run is all of CI and runs anywhere; this runs it in three parts.
name: ci
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "43 1 * * *"
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      # Tests mount loop devices, create network namespaces, and run the image.
      options: --privileged
      volumes: ["/dev:/dev"]
    timeout-minutes: 120
    env:
      # Each night, also the tests under sustained load, and every variant.
      AMQP_FULL: ${{ github.event_name == 'schedule' && '1' || '0' }}
    steps:
      - uses: actions/checkout@v7
        with:
          # Some tests run only if the difference to the parent commit concerns them.
          fetch-depth: 2
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          environment-name: languages
          create-args: gcc=16 go-nocgo=1.27 maven=3.10 openjdk=25 pip python=3.15
      - run: echo "$MAMBA_ROOT_PREFIX/envs/languages/bin" >>"$GITHUB_PATH"
      # The checkout belongs to another user than the container's, and the installation tests clone it.
      - run: git config --global --add safe.directory '*'
      - run: .ci/run --shard=${{ matrix.shard }}/3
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
      - run: npm run test:all scripts/test/install apps/gateway/test/files apps/gateway/test/folders e2e/docs/readme/example
