#!/bin/sh
# Creates the folder secrets/ beside this script, with random passwords and keys and with self-signed certificates.
# The arguments are the DNS names or IPv4 addresses by which clients reach the gateways.
set -eu
cd "$(dirname "$0")"
if [ "$#" -eq 0 ]; then
  echo "usage: $0 NAME...   (the gateways' DNS names, such as mq.example or localhost)" >&2
  exit 2
fi
names=
for name in "$@"; do
  case $name in
    "" | *[!A-Za-z0-9.-]*) echo "error: a DNS name has only letters, digits, dots and hyphens" >&2 && exit 2 ;;
    *[!0-9.]*) names="$names,DNS:$name" ;;
    *) names="$names,IP:$name" ;;
  esac
done
if [ -e secrets ]; then
  echo "error: $PWD/secrets exists; a running deployment depends on it" >&2
  exit 1
fi

# The folder keeps other users out. Its files must be readable by the containers' users.
mkdir -m 700 secrets
cd secrets
certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve -nodes -days "$2" -subj "/CN=$1" \
    -addext "subjectAltName=$3" -keyout "$1.key" -out "$1.pem"
}
certificate nats 3650 "DNS:nats-1,DNS:nats-2,DNS:nats-3,DNS:nats-0.nats,DNS:nats-1.nats,DNS:nats-2.nats,DNS:localhost"
certificate login 3650 DNS:gateway
certificate tls 365 "${names#,}"

cat > definitions.json <<END
{
  "users": [
    { "name": "admin", "password": "$(openssl rand -hex 24)", "tags": ["administrator"] },
    { "name": "app", "password": "$(openssl rand -hex 24)", "tags": [] }
  ],
  "permissions": [
    { "user": "admin", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*" },
    { "user": "app", "vhost": "/", "configure": "^(app[.]|amq[.]gen-)", "write": "^(app[.]|amq[.](gen-|default))", "read": "^(app[.]|amq[.]gen-)" }
  ]
}
END
cat > servicebus-keys.json <<END
{
  "RootManageSharedAccessKey": { "key": "$(openssl rand -hex 24)", "rights": ["Listen", "Send", "Manage"] }
}
END
chmod 644 ./*
echo "created $PWD"
