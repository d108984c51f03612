#!/bin/sh
# Runs the gateway or one of its commands with the image's defaults, which apps/gateway/src/config/image decides.
# As in RabbitMQ's image, the container's command may also be a shell or one of RabbitMQ's programs.
set -eu
here=$(CDPATH='' cd "$(dirname "$0")" && pwd)
case "${1:-}" in
  -*) ;;
  rabbitmq* | amqp-gateway | sh | bash | *.sh | */*) exec env PATH="$here/bin:$PATH" "$@" ;;
esac
if [ -n "${GATEWAY_UID:-}" ] && [ "$(id -u)" = 0 ]; then
  # RabbitMQ's own files keep their owner. The gateway reports a folder that it still cannot write.
  for folder in /var/lib/rabbitmq /var/lib/rabbitmq/mnesia; do
    find "$folder" -maxdepth 0 ! -uid "$GATEWAY_UID" -exec chown -h "$GATEWAY_UID" {} + 2>/dev/null || true
  done
  find "${AMQP_DATA_DIR:-/data}" /var/lib/rabbitmq/amqp-gateway /var/lib/rabbitmq/mnesia/amqp-gateway \
    ! -uid "$GATEWAY_UID" -exec chown -h "$GATEWAY_UID" {} + 2>/dev/null || true
  exec setpriv --reuid="$GATEWAY_UID" --regid="$GATEWAY_UID" --clear-groups env GATEWAY_UID= sh "$here/entrypoint.sh" "$@"
fi
AMQP_IMAGE_DEFAULTS=1 exec node "$here/../../apps/gateway/bin/amqp-gateway.js" "$@"
