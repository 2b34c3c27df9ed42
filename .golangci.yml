# make lint runs these linters on all code, and errcheck and errorlint on the lines that have changed
# since the commit CHECKED_SINCE of the Makefile.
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
      - {path: ^(cmd/weir/internal/tools|client/stored|schema|services/registry|services/rest/v2|services/rest/v3)/, text: ST1005, linters: [staticcheck]}
  settings:
    staticcheck:
      # The defaults of the staticcheck command.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022, -ST1023]
    # Each rule denies imports that must never happen. A pkg is a prefix, unless it ends with $.
    depguard:
      rules:
        # The layers of docs/contributing/ARCHITECTURE.md, from the bottom. Go itself keeps others out of a directory called internal.
        leaves:
          list-mode: lax
          files: ["${config-path}/{protocol,internal}/**", "!$test"]
          allow: [weir/protocol, weir/internal]
          deny: &higher
            - {pkg: weir/, desc: "a layer imports only those below it: see docs/contributing/ARCHITECTURE.md"}
        config:
          list-mode: lax
          files: ["${config-path}/config/**", "!$test"]
          allow: [weir/config, weir/protocol, weir/internal]
          deny: *higher
        membership:
          list-mode: lax
          files: ["${config-path}/membership/**", "!$test"]
          allow: [weir/membership, weir/protocol, weir/internal]
          deny: *higher
        wal: # knows only record batches; callers pass policies as values
          list-mode: lax
          files: ["${config-path}/wal/**", "!$test"]
          allow: [weir/wal, weir/protocol/record, weir/internal]
          deny: *higher
        security:
          list-mode: lax
          files: ["${config-path}/security/**", "!$test"]
          allow: [weir/security, weir/config, weir/protocol, weir/internal]
          deny: *higher
        controller: # gets liveness as an argument, not from membership
          list-mode: lax
          files: ["${config-path}/controller/**", "!$test"]
          allow: [weir/controller, weir/security, weir/config, weir/wal, weir/protocol, weir/internal]
          deny: *higher
        schema:
          list-mode: lax
          files: ["${config-path}/schema/**", "!$test"]
          allow: [weir/schema, weir/security, weir/config, weir/protocol, weir/internal]
          deny: *higher
        client:
          list-mode: lax
          files: ["${config-path}/client/**", "!$test"]
          allow: [weir/client, weir/schema, weir/security, weir/config, weir/protocol, weir/internal]
          deny: *higher
        proxy: # works with any Kafka cluster, so it knows neither the broker nor the controller
          list-mode: lax
          files: ["${config-path}/proxy/**", "!$test"]
          allow: [weir/proxy, weir/client, weir/schema, weir/security, weir/config, weir/wal/vfs, weir/protocol, weir/internal]
          deny: *higher
        broker:
          list-mode: lax
          files: ["${config-path}/broker/**", "!$test"]
          allow: [weir/broker, weir/client, weir/schema, weir/controller, weir/security, weir/config, weir/wal, weir/membership, weir/protocol, weir/internal]
          deny: *higher
        services: # are clients of any cluster, and start no broker
          list-mode: lax
          files: ["${config-path}/services/**", "!$test"]
          allow: [weir/services, weir/broker/metrics, weir/broker/trace, weir/client, weir/schema, weir/security, weir/config, weir/protocol, weir/internal]
          deny: *higher

        # The groups of broker/internal, from the top.
        cluster:
          files: ["${config-path}/broker/internal/cluster/**", "!$test"]
          deny:
            - {pkg: weir/broker/internal/node, desc: &group "a group imports only those below it: see docs/contributing/ARCHITECTURE.md"}
        request:
          files: ["${config-path}/broker/internal/request/**", "!$test"]
          deny:
            - {pkg: weir/broker/internal/node, desc: *group}
            - {pkg: weir/broker/internal/cluster, desc: *group}
        remote:
          files: ["${config-path}/broker/internal/remote/**", "!$test"]
          deny:
            - {pkg: weir/broker/internal/node, desc: *group}
            - {pkg: weir/broker/internal/cluster, desc: *group}
            - {pkg: weir/broker/internal/request, desc: *group}
        coordinator:
          files: ["${config-path}/broker/internal/coordinator/**", "!$test"]
          deny:
            - {pkg: weir/broker/internal/node, desc: *group}
            - {pkg: weir/broker/internal/cluster, desc: *group}
            - {pkg: weir/broker/internal/request, desc: *group}
            - {pkg: weir/broker/internal/remote, desc: *group}
            - {pkg: weir/membership, desc: liveness reaches this package as an argument}
        replication:
          files: ["${config-path}/broker/internal/replication/**", "!$test"]
          deny:
            - {pkg: weir/broker/internal/node, desc: *group}
            - {pkg: weir/broker/internal/cluster, desc: *group}
            - {pkg: weir/broker/internal/request, desc: *group}
            - {pkg: weir/broker/internal/remote, desc: *group}
            - {pkg: weir/broker/internal/coordinator, desc: *group}

        # The groups of internal.
        net:
          files: ["${config-path}/internal/net/**", "!$test"]
          deny:
            - {pkg: weir/internal/report, desc: *group}
        sys-and-text:
          files: ["${config-path}/internal/{sys,text}/**", "!$test"]
          deny:
            - {pkg: weir/internal/report, desc: *group}
            - {pkg: weir/internal/net, desc: *group}
        test-code:
          files:
            - $all
            - "!${config-path}/{compat-tests,internal/testkit,broker/internal/tests,wal/vfs/vfstest}/**"
            - "!$test"
          deny:
            - {pkg: weir/internal/testkit, desc: &tests only tests may import this}
            - {pkg: weir/broker/internal/tests, desc: *tests}

        # Narrower rules.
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
            - "!${config-path}/broker/internal/request/api/hooks*.go"
            - "!${config-path}/broker/internal/request/api/server.go" # declares the fields
            - "!$test"
          deny:
            - {pkg: weir/broker/fault, desc: &hook "call a hook: see broker/internal/request/api/hooks.go"}
            - {pkg: weir/broker/internal/request/observer, desc: *hook}
            - {pkg: weir/broker/internal/request/stale, desc: *hook}
            - {pkg: weir/internal/report/findings, desc: *hook}
        embedded:
          files: ["${config-path}/broker/**", "!${config-path}/broker/{control/controlcodec,internal/tests}/**", "!$test"]
          deny:
            - {pkg: github.com/twmb/franz-go/pkg/kgo, desc: brokers connect to each other through internal/net/peer}
            - {pkg: github.com/prometheus, desc: programs that embed a broker choose their own metrics library}
        filters:
          files: ["${config-path}/proxy/filter/**", "!$test"]
          deny:
            - {pkg: weir/proxy$, desc: a filter sees the proxy only through package filter}
            - {pkg: weir/proxy/filter/, desc: filters are independent of each other}
        commands:
          files: ["${config-path}/cmd/weir/internal/{commands,cutover,doctor,tools}/**", "!$test"]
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
