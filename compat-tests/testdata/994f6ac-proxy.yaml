status: 127.0.0.1:0
clusters:
  - name: ports
    upstream: ["UPSTREAM"]
    listen: 127.0.0.1:0
    base-port: -1
    advertise: 127.0.0.1
    pass-unknown: true
    filters:
      - audit:
          file: FOLDER/audit.log
          keys: [Produce, CreateTopics]
      - access:
          rules:
            - {allow: true, keys: [Produce], clients: [writer-*]}
            - {topics: [secret-*]}
      - rate-limit:
          requests-per-second: 1000000
          bytes-per-second: 1000000000
          burst-seconds: 2
  - name: single
    upstream: ["UPSTREAM"]
    listen: 127.0.0.1:0
    mode: single
    filters:
      - read-only
      - policy:
          min-partitions: 3
          max-partitions: 100
          min-replication: 1
          max-replication: 3
          max-retention-ms: 604800000
          names: '[a-z]+'
          acks: all
          compression: [none, lz4, zstd]
      - chaos:
          seed: 42
          faults:
            - {keys: [DeleteTopics], rate: 1, delay: 1ms, error: NOT_CONTROLLER}
  - name: decrypted
    upstream: ["UPSTREAM"]
    listen: 127.0.0.1:0
    base-port: -1
    advertise: 127.0.0.1
    filters:
      - encrypt:
          topics: [encrypted]
          readers: ["*"]
          key-file: FOLDER/keys.txt
