# shellcheck shell=bash disable=SC2034
# Functions for the scripts. ADDRESS1 to ADDRESS9 are free addresses of 127.0.0.1.

declare -A servers
export WEIR_BOOTSTRAP_SERVERS=$ADDRESS1
B="--bootstrap-server $ADDRESS1" # for Kafka's tools
CLUSTER=MkU3OEVBNTcwNTJENDM2Qg
AUTHORIZER='--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
  --set super.users=User:ANONYMOUS --set http.authentication.listener.names=PLAINTEXT'

step() {
  local code=0
  : >"$OUT/status"
  eval "$1" >"$OUT/stdout" 2>"$OUT/stderr" || code=$?
  echo "exit $code" >>"$OUT/status"
}

# await COMMAND... repeats a command until it succeeds. Only its last run is part of the step's result.
await() {
  local deadline=$((SECONDS + 60)) code status
  status=$(<"$OUT/status")
  until "$@" >await.out; code=$?; ((code == 0 || SECONDS > deadline)); do
    echo "$status" >"$OUT/status"
    sleep 0.1
  done
  cat await.out
  return "$code"
}

# prints PATTERN COMMAND... succeeds if a line of the command's output matches.
prints() { grep -qE -- "$1" <<<"$("${@:2}")"; }

# start NAME COMMAND... starts a server, and waits for the first line of its output, which is in NAME.out.
start() {
  : >"$1.out"
  "${@:2}" >"$1.out" 2>"$1.log" &
  servers[$1]=$!
  await has_begun "$1"
  [ -s "$1.out" ] || { cat "$1.log" >&2; return 1; }
}

has_begun() { [ -s "$1.out" ] || ! kill -0 "${servers[$1]}"; }

# stop NAME sends SIGTERM to a server, and returns its exit code.
stop() {
  local pid=${servers[$1]}
  unset "servers[$1]"
  kill "$pid" && wait "$pid"
}

stop_all() { for name in "${!servers[@]}"; do stop "$name" || :; done; }

# ephemeral FLAG... starts a test broker, prints its line, and sets a variable for each field: CONTROL_URL.
ephemeral() {
  start broker weir broker --ephemeral --set "cluster.id=$CLUSTER" "$@" || return
  cat broker.out
  eval "$(grep -oE '"[a-z_]+": ?"[^"]*"' broker.out | sed -E 's/"([a-z_]+)": ?/\U\1=/')"
  WEIR_BOOTSTRAP_SERVERS=$BOOTSTRAP_SERVERS B="--bootstrap-server $BOOTSTRAP_SERVERS"
}

# http METHOD URL [BODY [CURL_FLAG...]] prints the response's body, and fails for a status of 400 or more.
# TYPE is the media type of the request.
http() {
  curl --silent --show-error --fail-with-body --globoff --max-time 60 --request "$1" "$2" \
    ${3:+--header "Content-Type: ${TYPE:-application/json}" --data-binary "$3"} "${@:4}" \
    --write-out '%{stderr}%{http_code} %{content_type}\n' 2>&1 >&4 | sed '/^curl:/d; s/;.*//' >>"$OUT/status"
} 4>&1

# measured FIELD|FIELD... replaces the numbers of JSON fields that differ between runs.
measured() { sed -E "s/(\"($1)\": ?)[0-9]+/\10/g"; }
