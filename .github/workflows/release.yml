# Publishes a version's tag: the npm packages, the image, the chart, the tarball and the archives. After a failure, run the failed jobs again.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
concurrency: release-${{ github.ref }}
jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
      - name: Compare the tag with the version
        run: node --input-type=module -e 'await (await import("./scripts/publish.mjs")).checkReleasable(".", process.env)'
  tarball:
    needs: check
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - name: Try the tarball
        run: npm run release && npm exec --yes --package ./release/amqp-gateway-*.tgz -- amqp-gateway --version
  # Nothing is published until the tarball and every archive have been built and started.
  image:
    needs: [tarball, archive]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v7
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - name: Smoke-test each platform
        run: |
          for platform in linux/amd64 linux/arm64; do
            docker buildx build --platform "$platform" --load --tag smoke --file deploy/docker/Dockerfile .
            docker run --detach --name smoke --platform "$platform" --env AMQP_USER=smoke:smoke smoke
            timeout 180 sh -c 'until docker exec smoke node /opt/amqp/deploy/docker/healthcheck.mjs; do sleep 2; done'
            docker exec smoke amqp-gateway check
            docker rm --force --volumes smoke
          done
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
      # A release candidate does not get the tag `latest`.
      - id: image
        uses: docker/metadata-action@v6
        with:
          images: ${{ env.IMAGE }}
          tags: type=semver,pattern={{version}}
      - id: push
        uses: docker/build-push-action@v7
        with:
          context: .
          file: deploy/docker/Dockerfile
          platforms: linux/amd64,linux/arm64
          push: true
          tags: ${{ steps.image.outputs.tags }}
          labels: ${{ steps.image.outputs.labels }}
      - uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true
      - id: rabbitmq
        uses: docker/build-push-action@v7
        with:
          context: .
          file: deploy/docker/Dockerfile
          target: rabbitmq
          platforms: linux/amd64,linux/arm64
          push: true
          tags: |
            ${{ env.IMAGE }}:${{ steps.image.outputs.version }}-rabbitmq
            ${{ !contains(github.ref_name, '-') && format('{0}:rabbitmq', env.IMAGE) || '' }}
          labels: ${{ steps.image.outputs.labels }}
      - uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.rabbitmq.outputs.digest }}
          push-to-registry: true
      - uses: azure/setup-helm@v5
      # Helm uses Docker's login.
      - name: Publish the chart, with this image as its default
        run: |
          yq --inplace '.image.repository = strenv(IMAGE) | .image.tag = strenv(VERSION)' deploy/helm/amqp/values.yaml
          helm package deploy/helm/amqp
          helm push "amqp-$VERSION.tgz" "oci://$IMAGE/charts"
        env:
          VERSION: ${{ steps.image.outputs.version }}
  archive:
    needs: check
    strategy:
      matrix:
        runner: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, macos-15-intel, windows-latest]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - name: Build the archive, and start it once
        run: npm run archive -- --for-release
        shell: bash
      - uses: actions/upload-artifact@v6
        with:
          name: archive-${{ matrix.runner }}
          path: release/amqp-gateway-*
          if-no-files-found: error
  packages:
    needs: [image, archive]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      # npm exchanges the job's identity for a short-lived token: see docs/contributors/releasing.md.
      - run: npm install --global npm@12
      - run: npm run release -- --publish
        env:
          PNPM_CONFIG_PROVENANCE: "true"
      - uses: actions/download-artifact@v6
        with:
          pattern: archive-*
          merge-multiple: true
          path: release
      - uses: actions/attest-build-provenance@v4
        with:
          subject-path: release/amqp-gateway-*
      - name: Create the release
        run: |
          case "$GITHUB_REF_NAME" in *-*) candidate=true ;; *) candidate=false ;; esac
          gh release view "$GITHUB_REF_NAME" >/dev/null ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes --prerelease="$candidate"
          gh release upload "$GITHUB_REF_NAME" --clobber release/amqp-gateway-* release/sbom.cdx.json
        env:
          GH_TOKEN: ${{ github.token }}
