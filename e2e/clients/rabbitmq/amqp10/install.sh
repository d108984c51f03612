#!/usr/bin/env bash
# Downloads RabbitMQ's AMQP 1.0 clients for Python, Java and Go.
set -euo pipefail
cd "$(dirname "$0")"
bash ../../servicebus/java/install.sh .
for version in 1.0.1 2.0.0b2; do
  [ -d ".packages/python-$version" ] ||
    python3 -m pip install -q --target ".packages/python-$version" "rabbitmq-amqp-python-client==$version"
done
go -C go mod download
