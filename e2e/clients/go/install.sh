#!/usr/bin/env bash
# Puts the sources of Azure's Service Bus SDK and go-amqp (Debian unstable) into the given folder. Nothing is
# installed, and the system's package sources stay as they are.
set -euo pipefail
mkdir -p "$1"
cd "$1"

if [ ! -d src ]; then
  mkdir -p apt/lists/partial apt/cache/archives/partial
  cd apt
  eval "$(apt-config shell parts Dir::Etc::sourceparts/d)"
  awk -v RS= 'NR==1' "$parts/debian.sources" | sed 's/^Suites:.*/Suites: sid/' > sid.sources
  options=(-qq -o "Dir::State::lists=$PWD/lists" -o "Dir::Cache=$PWD/cache" -o "Dir::Etc::sourcelist=$PWD/sid.sources"
    -o Dir::Etc::sourceparts=- -o APT::Sandbox::User=root)
  apt-get "${options[@]}" update
  apt-get "${options[@]}" download golang-github-azure-azure-sdk-for-go-dev golang-github-azure-go-amqp-dev \
    golang-golang-x-net-dev golang-golang-x-text-dev
  # The SDK's package has the clients of all Azure services.
  dpkg-deb --fsys-tarfile ./*azure-sdk-for-go*.deb | tar x --strip-components=4 --wildcards \
    '*/src/*/sdk/azcore/*' '*/src/*/sdk/internal/*' '*/src/*/sdk/messaging/azservicebus/*'
  for package in ./*go-amqp*.deb ./golang-golang-x-*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar x --strip-components=4 ./usr/share/gocode/src
  done
  cd ..
  mv apt/src .
  rm -r apt
fi
