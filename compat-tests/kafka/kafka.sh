#!/usr/bin/env bash
# Runs Apache Kafka from its published jars: a broker to compare with, and the command line tools.
# Needs Java 25 and Maven.
#
#   kafka.sh jars VERSION
#       download the jars of a version if they are missing, and print their folder
#   kafka.sh broker VERSION DIR PORT CONTROLLER_PORT [KEY=VALUE]...
#       run a broker on 127.0.0.1:PORT, with its data in DIR. An empty DIR is formatted first. The
#       broker replaces this shell, so that the caller can send signals to it.
#   kafka.sh format VERSION DIR PORT CONTROLLER_PORT [KEY=VALUE]...
#       only format an empty DIR, so that the time of the next start does not include it
#   kafka.sh tool CLASS ARGUMENT...
#       run a tool: org.apache.kafka.tools.TopicCommand --bootstrap-server ... --list
#   kafka.sh connect FILE
#       run a worker of Kafka Connect, with its settings in FILE and the connectors in connectors/
#   kafka.sh tiered-store
#       download the jar with Kafka's own test store for tiered storage, and print its path
#
# WEIR_KAFKA_JARS   parent of the folders with the jars (default ~/.cache/weir-kafka)
# KAFKA_HEAP        heap size of a broker (default 1G)
# KAFKA_OPTS        additional JVM options for a broker
# KAFKA_TOOLS_VERSION  version of the tools (default 4.4.0)
# KAFKA_TOOL_OPTS   additional JVM options for a tool
# KAFKA_LOG_LEVEL   log level of a broker, which logs to standard error (default warn)
set -euo pipefail
# Without this, $(jars VERSION) goes on after a failed download, and Maven without a folder copies
# the jars beside this script.
shopt -s inherit_errexit

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${WEIR_KAFKA_JARS:-${XDG_CACHE_HOME:-$HOME/.cache}/weir-kafka}
tools_version=${KAFKA_TOOLS_VERSION:-4.4.0}

usage() {
  sed -n '2,24s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
  exit 2
}

# Prints the folder with the jars of a version, and downloads them if the folder does not exist. The
# folder gets its name last, so that an existing folder is always complete.
jars() {
  local folder=$cache/$1 without=-Dwithout.tools
  if [ "$1" = "$tools_version" ]; then folder+=-tools without=; fi
  if [ ! -d "$folder" ]; then
    local fresh
    mkdir -p "$cache"
    fresh=$(mktemp -d "$cache/.fetch-XXXXXX")
    mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -Dkafka.version="$1" $without -DoutputDirectory="$fresh" >&2
    mv -T "$fresh" "$folder" 2>/dev/null || rm -rf "$fresh" # another process was faster
  fi
  echo "$folder"
}

run_java() {
  exec java -Djava.awt.headless=true -Dlog4j2.configurationFile="$here/log4j2.xml" "$@"
}

# prepare VERSION DIR PORT CONTROLLER_PORT [KEY=VALUE]... sets $folder to the folder with the jars,
# and formats the data directory.
prepare() {
  [ $# -ge 4 ] || usage
  local dir=$2 port=$3 controller=$4
  folder=$(jars "$1")
  shift 4
  mkdir -p "$dir"
  {
    printf '%s\n' process.roles=broker,controller node.id=1 controller.listener.names=CONTROLLER \
      "controller.quorum.voters=1@127.0.0.1:$controller" \
      "listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:$controller" \
      "advertised.listeners=PLAINTEXT://127.0.0.1:$port" "log.dirs=$dir/data" \
      offsets.topic.replication.factor=1 transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1 \
      share.coordinator.state.topic.replication.factor=1 share.coordinator.state.topic.min.isr=1 \
      group.initial.rebalance.delay.ms=0
    [ $# -eq 0 ] || printf '%s\n' "$@"
  } > "$dir/server.properties"
  if [ ! -f "$dir/data/meta.properties" ]; then
    (run_java "${brief[@]}" -cp "$folder/*" kafka.tools.StorageTool format -t V2VpckNvbXBhdFRlc3RzMQ -c "$dir/server.properties") > "$dir/format.log" 2>&1 ||
      { cat "$dir/format.log" >&2; exit 1; }
  fi
}

broker() {
  prepare "$@"
  local dir=$2 heap=${KAFKA_HEAP:-1G}
  # These are the options of Kafka's own start script, so that benchmarks are fair.
  run_java -Xmx"$heap" -Xms"$heap" -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 \
    -XX:+ExplicitGCInvokesConcurrent -Dkafka.log.level="${KAFKA_LOG_LEVEL:-warn}" ${KAFKA_OPTS:-} -cp "$folder/*" kafka.Kafka "$dir/server.properties"
}

# Options for a JVM that ends after seconds: it does not optimize code that soon.
brief=(-Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC)

# Prints the file with the classes of the tools in the form of this JVM, which halves the time of a
# tool. Its first run makes the file: a tool loads most classes before it finds that no broker
# answers.
classes() {
  local java file fresh
  java=$(readlink -f "$(command -v java)")
  file=$1-$(stat -c '%n %Y' "$java" | sha256sum | cut -c1-16).jsa
  if [ ! -f "$file" ]; then
    fresh=$(mktemp -d "$cache/.classes-XXXXXX")
    printf '%s\n' default.api.timeout.ms=500 request.timeout.ms=400 > "$fresh/client.properties"
    (run_java "${brief[@]}" -XX:ArchiveClassesAtExit="$fresh/classes.jsa" -cp "$1/*" org.apache.kafka.tools.TopicCommand \
      --bootstrap-server 127.0.0.1:1 --command-config "$fresh/client.properties" --list) > /dev/null 2>&1 || true
    mv "$fresh/classes.jsa" "$file" 2>/dev/null || true
    rm -rf "$fresh"
  fi
  echo "$file"
}

tool() {
  [ $# -ge 1 ] || usage
  local folder
  folder=$(jars "$tools_version")
  run_java "${brief[@]}" -XX:SharedArchiveFile="$(classes "$folder")" -Xlog:cds=off -Xlog:cds+dynamic=off ${KAFKA_TOOL_OPTS:-} -cp "$folder/*" "$@"
}

tiered_store() {
  local folder=$cache/$tools_version-tiered-store fresh
  if [ ! -d "$folder" ]; then
    mkdir -p "$cache"
    fresh=$(mktemp -d "$cache/.fetch-XXXXXX")
    mvn -q -B -f "$here/pom.xml" dependency:copy -Dkafka.version="$tools_version" \
      -Dartifact="org.apache.kafka:kafka-storage:$tools_version:jar:test-fixtures" -DoutputDirectory="$fresh" >&2
    mv -T "$fresh" "$folder" 2>/dev/null || rm -rf "$fresh" # another process was faster
  fi
  echo "$folder/kafka-storage-$tools_version-test-fixtures.jar"
}

connect() {
  [ $# -eq 1 ] || usage
  local folder connectors fresh
  folder=$(jars "$tools_version")
  connectors=$cache/connectors-$(cat "$here"/connectors/*.java | sha256sum | cut -c1-16)
  if [ ! -d "$connectors" ]; then
    fresh=$(mktemp -d "$cache/.build-XXXXXX")
    javac -d "$fresh" -cp "$folder/*" "$here"/connectors/*.java >&2
    mv -T "$fresh" "$connectors" 2>/dev/null || rm -rf "$fresh" # another process was faster
  fi
  run_java -Xmx512m ${KAFKA_TOOL_OPTS:-} -cp "$folder/*:$connectors" org.apache.kafka.connect.cli.ConnectDistributed "$1"
}

case "${1:-}" in
  jars) [ $# -eq 2 ] || usage; jars "$2" ;;
  broker) shift; broker "$@" ;;
  format) shift; prepare "$@" ;;
  tool) shift; tool "$@" ;;
  connect) shift; connect "$@" ;;
  tiered-store) [ $# -eq 1 ] || usage; tiered_store ;;
  *) usage ;;
esac
