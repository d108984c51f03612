#!/bin/sh
# Runs the gateway or a command. Where a Config.json is mounted as for Microsoft's Service Bus emulator, its entities are served as there:
# with the well-known key, to whoever reaches the port. These defaults end with the first login or key of your own.
set -eu
here=$(CDPATH='' cd "$(dirname "$0")" && pwd)
# A published port does not reach the container's loopback. So once the variables say who may connect, the management port is as
# open as the AMQP port, unless a proxy serves it or a file can name its address.
case "${AMQP_USER:+users}:${AMQP_USERS:+users}:${AMQP_AUTH:-}:${AMQP_ALLOW_ANONYMOUS:-}" in
  *:none: | *:none:0 | *:none:false) ;;
  *users* | *:jwt:* | *:nats:* | *:1 | *:true)
    if [ "${AMQP_HOST:-}" = 0.0.0.0 ] && [ -n "${AMQP_MANAGEMENT_PORT:-}${AMQP_MANAGEMENT_TLS_CERT:-}" ] &&
      [ -z "${AMQP_CONFIG:-}${AMQP_MANAGEMENT_URL:-}" ]; then
      case " $* " in
        *" --config"* | *" --management-url"* | *" --host"*) ;;
        *) export AMQP_MANAGEMENT_HOST="${AMQP_MANAGEMENT_HOST:-0.0.0.0}" ;;
      esac
    fi
    ;;
esac
# The emulator's own variables ask for its place even without a file. Other machines then reach only Service Bus.
case "${ACCEPT_EULA:-}:${SQL_SERVER:-}" in
  [Yy]:?*) export AMQP_SERVICEBUS_EMULATOR="${AMQP_SERVICEBUS_EMULATOR:-1}" ;;
esac
emulator=${EMULATOR_CONFIG:-/ServiceBus_Emulator/ConfigFiles/Config.json}
if [ -z "${AMQP_SERVICEBUS_CONFIG:-}" ] && [ -f "$emulator" ]; then
  export AMQP_SERVICEBUS_CONFIG="$emulator"
  export AMQP_SERVICEBUS_EMULATOR_KEY="${AMQP_SERVICEBUS_EMULATOR_KEY:-remote}"
  if [ -z "${AMQP_SERVICEBUS_KEYS:-}" ]; then
    if [ "${AMQP_SERVICEBUS_EMULATOR:-0}" = 0 ]; then export AMQP_ALLOW_ANONYMOUS="${AMQP_ALLOW_ANONYMOUS:-1}"; fi
  elif grep -qs '"SAS_KEY_VALUE"' "$AMQP_SERVICEBUS_KEYS"; then
    export AMQP_ALLOW_ANONYMOUS="${AMQP_ALLOW_ANONYMOUS:-1}"
  fi
fi
# Under the RabbitMQ profile, read the files that are mounted for RabbitMQ's image.
etc=${ETC_RABBITMQ:-/etc/rabbitmq}
if [ "${AMQP_PROFILE:-}" = rabbitmq ]; then
  if [ -f "$etc/rabbitmq.conf" ]; then : "${RABBITMQ_CONFIG_FILE:=$etc/rabbitmq.conf}"; fi
  if [ -d "$etc/conf.d" ]; then export RABBITMQ_CONFIG_FILES="${RABBITMQ_CONFIG_FILES:-$etc/conf.d}"; fi
  export RABBITMQ_CONFIG_FILE="$here/rabbitmq-defaults.conf:${RABBITMQ_CONFIG_FILE:-}"
  restricting='auth_backends|auth_mechanisms|default_(user|pass|permissions)|(tcp|ssl)_listeners|ssl_config|node_ip_address|config_file'
  restricting="$restricting|loopback_users *, *\[ *<<"
  for name in rabbitmq.config advanced.config rabbitmq-env.conf enabled_plugins; do
    if [ ! -f "$etc/$name" ]; then continue; fi
    if [ "$name" != enabled_plugins ] && sed 's/[%#].*//' "$etc/$name" | grep -Eiq "$restricting"; then
      echo "error: $etc/$name restricts access, and is not read: move those settings to rabbitmq.conf" >&2
      exit 1
    fi
    echo "warning: $etc/$name is not supported and has no effect" >&2
  done
  if [ -d /var/lib/rabbitmq ]; then echo "warning: /var/lib/rabbitmq is not used: mount a volume at /data" >&2; fi
  if [ "${1:-}" = rabbitmq-server ]; then shift; fi
elif [ -d "$etc" ]; then
  echo "warning: $etc is ignored without AMQP_PROFILE=rabbitmq" >&2
fi
exec node "$here/../../apps/gateway/bin/amqp-gateway.js" "$@"
