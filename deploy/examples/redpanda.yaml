# One node with Redpanda's flags, on localhost:19092, with its schema registry on localhost:8081.
services:
  redpanda:
    image: weir # instead of redpandadata/redpanda:v25.2.10
    command:
      - redpanda start
      - --mode dev-container
      - --kafka-addr containers://0.0.0.0:9092,host://0.0.0.0:19092
      - --advertise-kafka-addr containers://redpanda:9092,host://localhost:19092
    ports:
      - "19092:19092"
      - "8081:8081"
    volumes:
      - data:/var/lib/redpanda/data
    healthcheck:
      test: rpk cluster health --exit-when-healthy
      interval: 2s
      retries: 30

  init-topics:
    image: weir # instead of redpandadata/redpanda:v25.2.10
    depends_on:
      redpanda:
        condition: service_healthy
    command: topic create orders --partitions=3 --if-not-exists -X brokers=redpanda:9092
    entrypoint: rpk

volumes:
  data:
