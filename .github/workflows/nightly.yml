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
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: "24"
      - run: bash e2e/operations/ops/install.sh "$PWD/e2e/operations/ops/.packages"
      # Power cuts mount a disk image.
      - run: sudo env "PATH=$PATH" .ci/long
