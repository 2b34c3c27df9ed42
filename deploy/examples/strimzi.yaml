# One broker that Kafka's own scripts format and start, on localhost:9092.
services:
  kafka:
    image: weir # instead of quay.io/strimzi/kafka:0.50.0-kafka-4.1.1
    ports:
      - "9092:9092"
    environment:
      LOG_DIR: /tmp/logs
    command:
      - sh
      - -ec
      - |
        bin/kafka-storage.sh format --standalone --ignore-formatted \
          --cluster-id c2hvcC1kZXZlbG9wbWVudA --config config/server.properties
        exec bin/kafka-server-start.sh config/server.properties --override num.partitions=3
