# make lint runs these linters on all code, and errcheck and errorlint on the lines that have changed
# since commit a1cfec24.
version: "2"

run:
  relative-path-mode: cfg
  allow-serial-runners: true # wait for a run in another checkout, instead of failing

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

linters:
  default: none
  enable: [depguard, govet, staticcheck, unused]
  exclusions:
    presets: [std-error-handling]
    rules:
      # These packages copy error texts of Kafka's tools and of Confluent's servers.
      - {path: ^(tools|registry|services/rest/v2|services/rest/v3)/, text: ST1005, linters: [staticcheck]}
  settings:
    staticcheck:
      # The defaults of the staticcheck command.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023]
    # Each rule denies imports that must never happen. A pkg is a prefix, unless it ends with $.
    depguard:
      rules:
        foundation:
          list-mode: lax
          files: ["${config-path}/protocol/**", "${config-path}/config/**", "${config-path}/membership/**", "!$test"]
          allow: [weir/protocol, weir/internal]
          deny:
            - {pkg: weir/, desc: almost every package imports this one}
        internal:
          list-mode: lax
          files: ["${config-path}/internal/**", "!$test"]
          allow: [weir/internal, weir/protocol$]
          deny:
            - {pkg: weir/, desc: "every package may import those in internal, so put this one below a layer: see CONTRIBUTING.md"}
        wal:
          list-mode: lax
          files: ["${config-path}/wal/**", "!$test"]
          allow: [weir/wal, weir/protocol/record, weir/internal]
          deny:
            - {pkg: weir/, desc: the log knows only record batches; callers pass policies as values}
        state-machines:
          files: ["${config-path}/controller/**", "${config-path}/broker/internal/coordinator/**", "${config-path}/security/**", "!$test"]
          deny:
            - {pkg: weir/broker, desc: "the broker runs this package, not the other way around"}
            - {pkg: weir/membership, desc: liveness reaches this package as an argument}
        handlers:
          files: ["${config-path}/broker/internal/request/api/**", "!$test"]
          deny:
            - {pkg: weir/broker/internal/replication/replica, desc: &interface "use an interface of broker/internal/request/api: see decision 0004"}
            - {pkg: weir/broker/internal/request/coordinators, desc: *interface}
            - {pkg: weir/broker/internal/request/server, desc: *interface}
            - {pkg: weir/controller/raft, desc: *interface}
            - {pkg: weir/wal, desc: *interface}
        hooks:
          files:
            - "${config-path}/broker/internal/request/api/**"
            - "!${config-path}/broker/api/hooks*.go"
            - "!${config-path}/broker/internal/request/api/server.go" # declares the fields
            - "!$test"
          deny:
            - {pkg: weir/broker/fault, desc: &hook "call a hook: see broker/internal/request/api/hooks.go"}
            - {pkg: weir/broker/internal/request/observer, desc: *hook}
            - {pkg: weir/broker/internal/request/stale, desc: *hook}
            - {pkg: weir/internal/report/findings, desc: *hook}
        broker:
          files: ["${config-path}/broker/**", "!$test"]
          deny:
            - {pkg: weir/proxy, desc: the broker and the proxy are independent}
            - {pkg: github.com/twmb/franz-go/pkg/kgo, desc: brokers connect to each other through internal/net/peer}
            - {pkg: github.com/prometheus, desc: programs that embed a broker choose their own metrics library}
        proxy:
          files: ["${config-path}/proxy/**", "!$test"]
          deny:
            - {pkg: weir/broker, desc: the proxy works with any Kafka cluster}
            - {pkg: weir/controller, desc: the proxy works with any Kafka cluster}
        filters:
          files: ["${config-path}/proxy/filter/**", "!$test"]
          deny:
            - {pkg: weir/proxy$, desc: a filter sees the proxy only through package filter}
            - {pkg: weir/proxy/filter/, desc: filters are independent of each other}
        clients:
          files:
            - "${config-path}/{client,console,cutover,doctor,registry,rest,tools}/**"
            - "${config-path}/cmd/weir/internal/commands/**"
            - "!$test"
          deny:
            - {pkg: weir/broker$, desc: "this is a client of any cluster, and starts no broker"}
        consensus:
          files: [$all, "!${config-path}/controller/raft/**", "!$test"]
          deny:
            - {pkg: github.com/hashicorp/raft, desc: use controller/raft}
        gossip:
          files: [$all, "!${config-path}/membership/**", "!$test"]
          deny:
            - {pkg: github.com/hashicorp/serf, desc: use membership}
            - {pkg: github.com/hashicorp/memberlist, desc: use membership}
        storage:
          files: [$all, "!${config-path}/wal/**", "!${config-path}/controller/raft/**", "!$test"]
          deny:
            - {pkg: github.com/tidwall/wal, desc: "use wal: see decision 0003"}
        backtracking:
          files: [$all, "!${config-path}/cmd/weir/internal/tools/**", "!$test"]
          deny:
            - {pkg: github.com/dlclark/regexp2, desc: a client's pattern could take exponential time; use regexp}
