#!/usr/bin/env bash
# Runs a broker of Kafka 0.11 with its ZooKeeper on free ports of 127.0.0.1: run.sh DIR. It prints
# "ready: " and its address. Needs Java 25 and Maven. The broker replaces this shell, so that the
# caller can send signals to it.
#
# WEIR_KAFKA_JARS   parent of the folder with the jars (default ~/.cache/weir-kafka)
set -euo pipefail

[ $# -eq 1 ] || { sed -n '2,6s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2; exit 2; }
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${WEIR_KAFKA_JARS:-${XDG_CACHE_HOME:-$HOME/.cache}/weir-kafka}
jars=$cache/0.11.0.3-broker

# The folder gets its name last, so that an existing folder is always complete.
if [ ! -d "$jars" ]; then
  mkdir -p "$cache"
  fresh=$(mktemp -d "$cache/.fetch-XXXXXX")
  mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -DoutputDirectory="$fresh" >&2
  mv -T "$fresh" "$jars" 2>/dev/null || rm -rf "$fresh" # another process was faster
fi
exec java -Xmx512m -Dlog4j.configuration="file:$here/log4j.properties" -cp "$jars/*" "$here/Broker.java" "$1"
