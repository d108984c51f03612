#!/usr/bin/env bash
# Puts RabbitMQ from conda-forge and Celery from PyPI into the given folder.
set -euo pipefail
mkdir -p "$1"
cd "$1"
[ -x rabbitmq/bin/rabbitmq-server ] || micromamba create -q -y -p "$PWD/rabbitmq" -c conda-forge 'rabbitmq-server=4.2'
[ -x celery/bin/celery ] || { python3 -m venv celery && celery/bin/pip install -q celery==5.7.0; }
