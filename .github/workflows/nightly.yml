name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        run:
          - .ci/long gate
          - .ci/long simulation
          - .ci/long searches
          - .ci/long torture
          - .ci/long faults
          - .ci/long clients
          - .ci/long operations
          - .ci/long packaging
          - .ci/long planted
          - .ci/clients && .ci/coverage
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # .ci/clients needs Debian, and power cuts mount a disk image.
    container:
      image: node:26-bookworm
      options: --privileged
      volumes: ["/dev:/dev"]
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
      - run: ${{ matrix.run }}
      - uses: actions/upload-artifact@v6
        if: ${{ !cancelled() && contains(matrix.run, 'coverage') }}
        with:
          name: coverage
          path: coverage
  kubernetes:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      IMAGE: localhost/amqp-gateway
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: azure/setup-helm@v4
      - uses: helm/kind-action@v1
        with:
          cluster_name: amqp
      - name: Give the cluster the images of this commit and of the last recorded release
        run: |
          version=$(node -p 'require("./package.json").version')
          release=$(find e2e/releases -mindepth 1 -maxdepth 1 -type d -printf '%f\n' | git rev-list --max-count=1 --stdin)
          docker build -f deploy/docker/Dockerfile -t "$IMAGE:$version" .
          git archive "$release" | docker build -f deploy/docker/Dockerfile -t "$IMAGE:previous" -
          kind load docker-image --name amqp "$IMAGE:$version" "$IMAGE:previous"
          kind get kubeconfig --name amqp >"$RUNNER_TEMP/kubeconfig"
      - run: npm run test:long -- e2e/deployment/kubernetes
        env:
          AMQP_TEST_KUBECONFIG: ${{ runner.temp }}/kubeconfig
          AMQP_TEST_IMAGE: ${{ env.IMAGE }}
