#!/usr/bin/env bash
# Puts the libraries of the recipes in docs/users/testcontainers.md into .packages beside this file. Run e2e/clients/go/install.sh first.
set -euo pipefail
cd "$(dirname "$0")"
mkdir -p .packages/{node,java}

[ -d .packages/node/node_modules ] ||
  npm install --silent --ignore-scripts --prefix .packages/node testcontainers@12.2.2 @azure/service-bus@7.10.0
[ -d .packages/python ] || python3 -m pip install -q --target .packages/python testcontainers==4.15.0 azure-servicebus==7.15.0
sed -n '/^<project/,/^<\/project>/p' ../../../docs/users/testcontainers.md >.packages/java/pom.xml
bash ../servicebus/java/install.sh .packages/java
../go/.packages/toolchain/bin/go mod download

# The test runners of the fixtures in docs/users/testing.md.
[ -d .packages/pytest ] || python3 -m pip install -q --target .packages/pytest pytest==9.0.2 pika==1.3.2
bash ../servicebus/java/install.sh junit
