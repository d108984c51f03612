#!/usr/bin/env bash
# Puts rabbitmqadmin, out of Debian's package of RabbitMQ, into the folder that is given. No broker is installed.
set -euo pipefail
[ ! -f "$1/rabbitmqadmin" ] || exit 0
mkdir -p "$1"
cd "$1"
apt-get -qq -o APT::Sandbox::User=root download rabbitmq-server
dpkg-deb --fsys-tarfile rabbitmq-server_*.deb | tar x --wildcards --strip-components=11 '*/priv/www/cli/rabbitmqadmin'
rm -f rabbitmq-server_*.deb
