#!/usr/bin/env bash
# Puts RabbitMQ and Celery 5.6 from conda-forge into the given folder.
set -euo pipefail
mkdir -p "$1"
cd "$1"
[ -x rabbitmq/bin/rabbitmq-server ] || micromamba create -q -y -p "$PWD/rabbitmq" -c conda-forge 'rabbitmq-server=4.2'
[ -x celery/bin/celery ] || micromamba create -q -y -p "$PWD/celery" -c conda-forge 'celery=5.6'
