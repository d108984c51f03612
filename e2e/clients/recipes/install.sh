#!/usr/bin/env bash
# Puts the libraries of the recipes in docs/users/testcontainers.md into .packages beside this file.
set -euo pipefail
cd "$(dirname "$0")"
mkdir -p .packages/{node,java}

[ -d .packages/node/node_modules ] ||
  npm install --silent --ignore-scripts --prefix .packages/node testcontainers@12.2.4 @azure/service-bus@7.10.0
[ -d .packages/python ] || python3 -m pip install -q --target .packages/python testcontainers==4.16.0 azure-servicebus==7.15.0
sed -n '/^<project/,/^<\/project>/p' ../../../docs/users/testcontainers.md >.packages/java/pom.xml
bash ../servicebus/java/install.sh .packages/java
go mod download

# The test runners of the fixtures in docs/users/testing.md.
[ -d .packages/pytest ] || python3 -m pip install -q --target .packages/pytest pytest==9.2.0 pika==1.5.2
bash ../servicebus/java/install.sh junit
