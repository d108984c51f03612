#!/bin/sh
# Builds the gateway in this folder and leaves only what it needs to run. For the Dockerfile: nothing but the files that
# Dockerfile.dockerignore names has to be here.
set -eu
pnpm install --frozen-lockfile --ignore-scripts --filter . --filter @amqp/console --filter "@amqp/gateway..."
pnpm --filter "@amqp/gateway..." run build
rm -rf node_modules apps/*/node_modules packages/*/node_modules
pnpm install --prod --frozen-lockfile --ignore-scripts --filter "@amqp/gateway..."
