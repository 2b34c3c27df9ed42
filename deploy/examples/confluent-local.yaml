# One broker on localhost:9092. The roles and the listeners' protocols are the image's defaults.
services:
  kafka:
    image: weir # instead of confluentinc/confluent-local:8.0.0
    ports:
      - "9092:9092"
    environment:
      KAFKA_LISTENERS: PLAINTEXT://:29092,CONTROLLER://localhost:29093,PLAINTEXT_HOST://:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092
    volumes:
      - data:/tmp/kraft-combined-logs

volumes:
  data:
