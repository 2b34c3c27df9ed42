# Three brokers that find each other through ZooKeeper, on localhost:29092, 39092 and 49092. The
# schema registry on port 8081, the REST proxy on 8082 and the init container know only ZooKeeper's address.
x-broker: &broker
  image: weir # instead of confluentinc/cp-kafka:6.2.15
  depends_on:
    - zookeeper

x-environment: &environment
  KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181/shop
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3

services:
  zookeeper:
    image: confluentinc/cp-zookeeper:6.2.15
    environment:
      ZOOKEEPER_CLIENT_PORT: 2181

  kafka-1:
    <<: *broker
    ports:
      - "29092:29092"
    environment:
      <<: *environment
      KAFKA_BROKER_ID: 1
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092,HOST://localhost:29092
    volumes:
      - kafka-1:/var/lib/kafka/data

  kafka-2:
    <<: *broker
    ports:
      - "39092:39092"
    environment:
      <<: *environment
      KAFKA_BROKER_ID: 2
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092,HOST://localhost:39092
    volumes:
      - kafka-2:/var/lib/kafka/data

  kafka-3:
    <<: *broker
    ports:
      - "49092:49092"
    environment:
      <<: *environment
      KAFKA_BROKER_ID: 3
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:9092,HOST://localhost:49092
    volumes:
      - kafka-3:/var/lib/kafka/data

  init-topics:
    <<: *broker
    command:
      - bash
      - -ec
      - |
        cub kafka-ready -z zookeeper:2181/shop 3 60
        kafka-topics --zookeeper zookeeper:2181/shop --create --if-not-exists \
          --topic orders --partitions 6 --replication-factor 3

  schema-registry:
    image: weir # instead of confluentinc/cp-schema-registry:6.2.15
    depends_on:
      - zookeeper
    ports:
      - "8081:8081"
    environment:
      SCHEMA_REGISTRY_HOST_NAME: schema-registry
      SCHEMA_REGISTRY_KAFKASTORE_CONNECTION_URL: zookeeper:2181/shop
    healthcheck:
      test: curl -f http://localhost:8081/subjects
      interval: 2s
      retries: 30

  rest-proxy:
    image: weir # instead of confluentinc/cp-kafka-rest:5.5.15
    depends_on:
      - zookeeper
    ports:
      - "8082:8082"
    environment:
      KAFKA_REST_HOST_NAME: rest-proxy
      KAFKA_REST_ZOOKEEPER_CONNECT: zookeeper:2181/shop
    healthcheck:
      test: curl -f http://localhost:8082/topics
      interval: 2s
      retries: 30

volumes:
  kafka-1:
  kafka-2:
  kafka-3:
