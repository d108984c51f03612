name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  long:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    # .ci/clients needs Debian, and power cuts mount a disk image.
    container:
      image: node:26-bookworm
      options: --privileged
      volumes: ["/dev:/dev"]
    env:
      AMQP_CLIENTS_REQUIRED: "1"
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          environment-name: languages
          create-args: gcc=16 go-nocgo=1.27 maven=3.10 openjdk=25 pip python=3.15
      - run: echo "$MAMBA_ROOT_PREFIX/envs/languages/bin" >>"$GITHUB_PATH"
      - run: git config --global --add safe.directory '*'
      - run: bash .ci/clients
      - run: .ci/long
      - run: .ci/coverage
        if: ${{ !cancelled() }}
      - uses: actions/upload-artifact@v6
        if: ${{ !cancelled() }}
        with:
          name: coverage
          path: coverage
  newest-nats:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - run: .ci/newest-nats
