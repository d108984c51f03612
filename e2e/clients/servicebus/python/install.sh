#!/usr/bin/env bash
# Puts Microsoft's Service Bus client for Python, as Debian 13 packages it, into the folder that is given: Debian 12's is too
# old for a server without TLS. Nothing is installed, and the system's package sources stay as they are.
set -euo pipefail
mkdir -p "$1/lists/partial" "$1/cache/archives/partial"
cd "$1"
eval "$(apt-config shell parts Dir::Etc::sourceparts/d)"
awk -v RS= 'NR==1' "$parts/debian.sources" | sed 's/^Suites:.*/Suites: trixie/' > trixie.sources
options=(-qq -o "Dir::State::lists=$PWD/lists" -o "Dir::Cache=$PWD/cache" -o "Dir::Etc::sourcelist=$PWD/trixie.sources"
  -o Dir::Etc::sourceparts=- -o APT::Sandbox::User=root)
apt-get "${options[@]}" update
apt-get "${options[@]}" download python3-azure python3-typing-extensions python3-isodate python3-requests python3-urllib3 \
  python3-certifi python3-idna python3-charset-normalizer
for package in *.deb; do
  # Of python3-azure only what the client needs: it has the clients of all services.
  dpkg-deb --fsys-tarfile "$package" | tar x --strip-components=5 --wildcards '*/dist-packages/azure/core/*' \
    '*/dist-packages/azure/servicebus/*' '*/dist-packages/[cirtu]*' 2> /dev/null || true
done
rm -rf ./*.deb lists cache trixie.sources
