# One broker that creates its topic, on localhost:9092.
services:
  kafka:
    image: weir # instead of quay.io/debezium/kafka:3.2
    ports:
      - "9092:9092"
    environment:
      NODE_ID: 1
      NODE_ROLE: combined
      CREATE_TOPICS: "changes:2:1"
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_LISTENERS: PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://localhost:9092
    volumes:
      - data:/kafka/data

volumes:
  data:
