# A broker on localhost:9092, with a schema registry on http://localhost:8081 and the web console on
# http://localhost:8092. Other containers use kafka:9092 and http://kafka:8081.
services:
  kafka:
    image: weir
    ports:
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:8081:8081"
      - "127.0.0.1:8092:8092"
    environment:
      WEIR_HTTP_LISTENERS: 0.0.0.0:8092
    volumes:
      - data:/data
    healthcheck:
      test: wget -qO- http://127.0.0.1:8092/readyz
      interval: 2s
      retries: 30

volumes:
  data:
