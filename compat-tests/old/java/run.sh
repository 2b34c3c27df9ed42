#!/usr/bin/env bash
# Runs a program of this folder with an old release of Kafka's client: run.sh RELEASE CLASS
# ARGUMENT... It downloads the client and builds the program first, unless an earlier run has done
# so. Needs Java 25 and Maven.
#
# WEIR_KAFKA_JARS  folder for the built programs (default ~/.cache/weir-kafka)
set -euo pipefail

[ $# -ge 2 ] || { sed -n '2,6s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2; exit 2; }
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${WEIR_KAFKA_JARS:-${XDG_CACHE_HOME:-$HOME/.cache}/weir-kafka}
jars=$cache/old-$1-$(sha256sum < "$here/pom.xml" | cut -c1-16)
classes=$jars-$(cat "$here"/*.java | sha256sum | cut -c1-16)

# The consumer of 0.8 is part of the broker's jar.
artifact=kafka-clients consumer=Consume
if [[ $1 == 0.8.* ]]; then artifact=kafka_2.11 consumer=ConsumeSimple; fi

# Folders get their names last, so that an existing folder is always complete.
publish() { mv -T "$1" "$2" 2>/dev/null || rm -rf "$1"; } # another process may have been faster
mkdir -p "$cache"
if [ ! -d "$jars" ]; then
  fresh=$(mktemp -d "$cache/.fetch-XXXXXX")
  mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -Dkafka.version="$1" -Dartifact="$artifact" -DoutputDirectory="$fresh" >&2
  publish "$fresh" "$jars"
fi
if [ ! -d "$classes" ]; then
  fresh=$(mktemp -d "$cache/.build-XXXXXX")
  javac -nowarn -cp "$jars/*" -d "$fresh" "$here"/{Produce,Line,$consumer}.java >&2
  publish "$fresh" "$classes"
fi
exec java -Xmx256m -XX:TieredStopAtLevel=1 -cp "$classes:$jars/*" "${@:2}"
