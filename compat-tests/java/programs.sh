#!/usr/bin/env bash
# Runs a Java program of this folder: programs.sh CLASS ARGUMENT... It builds the programs first if
# their sources have changed. Needs Java 25 and Maven. The program replaces this shell, so that the
# caller can send signals to it.
#
# WEIR_KAFKA_JARS       folder for the built programs (default ~/.cache/weir-kafka)
# KAFKA_CLIENT_VERSION  run the program with another release of Kafka's client
set -euo pipefail
shopt -s extglob

[ $# -ge 1 ] || { sed -n '2,7s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2; exit 2; }
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${WEIR_KAFKA_JARS:-${XDG_CACHE_HOME:-$HOME/.cache}/weir-kafka}
built=$cache/programs-$(cat "$here"/pom.xml "$here"/src/main/java/weir/compat/*.java | sha256sum | cut -c1-16)

# The folder gets its name last, so that an existing folder is always complete.
if [ ! -d "$built" ]; then
  mkdir -p "$cache"
  fresh=$(mktemp -d "$cache/.build-XXXXXX")
  mvn -q -B -f "$here/pom.xml" package dependency:copy-dependencies -DbuildDirectory="$fresh/target" -DoutputDirectory="$fresh" >&2
  cp "$fresh"/target/programs-1.jar "$fresh"
  rm -rf "$fresh/target"
  mv -T "$fresh" "$built" 2>/dev/null || rm -rf "$fresh" # another process was faster
fi
classpath=$built/*
if [ -n "${KAFKA_CLIENT_VERSION:-}" ]; then
  client=$cache/$KAFKA_CLIENT_VERSION-client
  if [ ! -d "$client" ]; then
    fresh=$(mktemp -d "$cache/.fetch-XXXXXX")
    mvn -q -B -f "$here/pom.xml" dependency:copy -Dartifact="org.apache.kafka:kafka-clients:$KAFKA_CLIENT_VERSION" -DoutputDirectory="$fresh" >&2
    mv -T "$fresh" "$client" 2>/dev/null || rm -rf "$fresh" # another process was faster
  fi
  classpath=$(printf '%s:' "$client"/*.jar "$built"/!(kafka-*).jar)
fi
exec java -Xmx512m -Dlog4j2.configurationFile="$here/../kafka/log4j2.xml" -cp "$classpath" "weir.compat.$1" "${@:2}"
