# Publishes the image and the tarball of a tag that `npm run release -- --publish` has made.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  image:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - name: Smoke-test each platform
        run: |
          for platform in linux/amd64 linux/arm64; do
            docker buildx build --platform "$platform" --load --tag smoke --file deploy/docker/Dockerfile .
            docker run --detach --name smoke --platform "$platform" --env AMQP_USER=smoke:smoke smoke
            timeout 180 sh -c 'until docker exec smoke node /opt/amqp/deploy/docker/healthcheck.mjs; do sleep 2; done'
            docker exec smoke amqp-gateway check
            docker rm --force --volumes smoke
          done
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - id: image
        uses: docker/metadata-action@v5
        with:
          images: ghcr.io/${{ github.repository }}
          tags: type=semver,pattern={{version}}
      - uses: docker/build-push-action@v6
        with:
          context: .
          file: deploy/docker/Dockerfile
          platforms: linux/amd64,linux/arm64
          push: true
          tags: ${{ steps.image.outputs.tags }}
          labels: ${{ steps.image.outputs.labels }}
  tarball:
    needs: image
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: "24"
      # An installation builds standalone/, which is the tarball's content.
      - run: npm run prepare && npm pack ./standalone
      - run: npm exec --yes --package ./amqp-gateway-*.tgz -- amqp-gateway --version
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes ./amqp-gateway-*.tgz
        env:
          GH_TOKEN: ${{ github.token }}
