#!/bin/sh
# Start scripts for RabbitMQ's image end by running a program of this name.
exec sh /opt/amqp/deploy/docker/entrypoint.sh "$@"
