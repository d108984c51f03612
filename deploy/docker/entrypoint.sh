#!/bin/sh
# Runs the gateway or one of its commands with the image's defaults, which apps/gateway/src/config/image decides.
# As in RabbitMQ's image, the container's command may also be a shell or one of RabbitMQ's programs.
set -eu
here=$(CDPATH='' cd "$(dirname "$0")" && pwd)
case "${1:-}" in
  rabbitmq* | amqp-gateway | sh | bash | /*) exec env PATH="$here/bin:$PATH" "$@" ;;
esac
AMQP_IMAGE_DEFAULTS=1 exec node "$here/../../apps/gateway/bin/amqp-gateway.js" "$@"
