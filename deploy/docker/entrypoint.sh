#!/bin/sh
# Starts the gateway. Where a Config.json is mounted as for Microsoft's Service Bus emulator, its entities are served as there:
# with the well-known key, to whoever reaches the port.
set -eu
here=$(dirname "$0")
emulator=${EMULATOR_CONFIG:-/ServiceBus_Emulator/ConfigFiles/Config.json}
if [ -z "${AMQP_SERVICEBUS_CONFIG:-}" ] && [ -f "$emulator" ]; then
  export AMQP_SERVICEBUS_CONFIG="$emulator"
  export AMQP_SERVICEBUS_KEYS="${AMQP_SERVICEBUS_KEYS:-$here/emulator-keys.json}"
  export AMQP_ALLOW_ANONYMOUS="${AMQP_ALLOW_ANONYMOUS:-1}"
fi
# Under the RabbitMQ profile, read the files that are mounted for RabbitMQ's image.
etc=${ETC_RABBITMQ:-/etc/rabbitmq}
if [ "${AMQP_PROFILE:-}" = rabbitmq ]; then
  if [ -f "$etc/rabbitmq.conf" ]; then : "${RABBITMQ_CONFIG_FILE:=$etc/rabbitmq.conf}"; fi
  if [ -d "$etc/conf.d" ]; then export RABBITMQ_CONFIG_FILES="${RABBITMQ_CONFIG_FILES:-$etc/conf.d}"; fi
  export RABBITMQ_CONFIG_FILE="$here/rabbitmq-defaults.conf:${RABBITMQ_CONFIG_FILE:-}"
  for name in rabbitmq.config advanced.config rabbitmq-env.conf enabled_plugins; do
    if [ -f "$etc/$name" ]; then echo "warning: $etc/$name is not supported and has no effect" >&2; fi
  done
  if [ -d /var/lib/rabbitmq ]; then echo "warning: /var/lib/rabbitmq is not used: mount a volume at /data" >&2; fi
  if [ "${1:-}" = rabbitmq-server ]; then shift; fi
elif [ -d "$etc" ]; then
  echo "warning: $etc is ignored without AMQP_PROFILE=rabbitmq" >&2
fi
exec node "$here/../../apps/gateway/bin/amqp-gateway.js" "$@"
