#!/usr/bin/env bash
# Puts the libraries of the pom.xml in each given folder into that folder's .packages.
set -euo pipefail
for folder in "$@"; do
  mvn -q -B -f "$folder/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory=.packages
done
