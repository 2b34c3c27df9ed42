# Three nodes with Redpanda's flags, on localhost:29092, 39092 and 49092. The node without --seeds
# bootstraps the cluster.
x-node: &node
  image: weir # instead of redpandadata/redpanda:v25.2.10
  healthcheck:
    test: curl -f http://localhost:9644/v1/status/ready
    interval: 2s
    retries: 30

services:
  redpanda-1:
    <<: *node
    command:
      - redpanda start
      - --mode dev-container
      - --kafka-addr containers://0.0.0.0:9092,host://0.0.0.0:19092
      - --advertise-kafka-addr containers://redpanda-1:9092,host://localhost:29092
      - --rpc-addr 0.0.0.0:33145
      - --advertise-rpc-addr redpanda-1:33145
    ports:
      - "29092:19092"
    volumes:
      - redpanda-1:/var/lib/redpanda/data

  redpanda-2:
    <<: *node
    command:
      - redpanda start
      - --mode dev-container
      - --kafka-addr containers://0.0.0.0:9092,host://0.0.0.0:19092
      - --advertise-kafka-addr containers://redpanda-2:9092,host://localhost:39092
      - --rpc-addr 0.0.0.0:33145
      - --advertise-rpc-addr redpanda-2:33145
      - --seeds redpanda-1:33145
    ports:
      - "39092:19092"
    volumes:
      - redpanda-2:/var/lib/redpanda/data

  redpanda-3:
    <<: *node
    command:
      - redpanda start
      - --mode dev-container
      - --kafka-addr containers://0.0.0.0:9092,host://0.0.0.0:19092
      - --advertise-kafka-addr containers://redpanda-3:9092,host://localhost:49092
      - --rpc-addr 0.0.0.0:33145
      - --advertise-rpc-addr redpanda-3:33145
      - --seeds redpanda-1:33145
    ports:
      - "49092:19092"
    volumes:
      - redpanda-3:/var/lib/redpanda/data

volumes:
  redpanda-1:
  redpanda-2:
  redpanda-3:
