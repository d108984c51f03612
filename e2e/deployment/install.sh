#!/usr/bin/env bash
# Puts the programs that check the files in deploy/ into the folder that is given: HAProxy and Prometheus's promtool from Debian,
# whose packages would start them as services. With --all, also actionlint, Docker Compose, Helm and Kubernetes's API server from conda-forge.
set -euo pipefail
mkdir -p "$1"
cd "$1"

if [ ! -x haproxy ]; then
  apt-get -qq -o APT::Sandbox::User=root download prometheus haproxy liblua5.3-0 libopentracing-c-wrapper0 libopentracing1
  dpkg-deb --fsys-tarfile prometheus_*.deb | tar x --strip-components=3 ./usr/bin/promtool
  for package in lib*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar x --strip-components=4 --wildcards './usr/lib/*/*.so.*'
  done
  dpkg-deb --fsys-tarfile haproxy_*.deb | tar x --strip-components=3 ./usr/sbin/haproxy
  rm ./*.deb
fi

[ "${2:-}" = --all ] || exit 0

if [ ! -x actionlint ]; then
  micromamba create -q -y -p "$PWD/conda" -c conda-forge actionlint docker-compose etcd kubernetes-client kubernetes-server
  mv conda/bin/{actionlint,docker-compose,etcd,kube-apiserver,kubectl} .
  rm -r conda
fi

if [ ! -x helm ]; then
  micromamba create -q -y -p "$PWD/conda" -c conda-forge kubernetes-helm
  mv conda/bin/helm .
  rm -r conda
fi
