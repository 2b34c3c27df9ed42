package lint

// compatibilityClients is the part of the page for people who look for their client. The tests in
// compat-tests run each of these clients.
const compatibilityClients = `## Clients

Clients since Kafka 0.8 work, with the oldest release or protocol in this table and with later ones:

| Client or library | Works since | Compression in the oldest release |
|---|---|---|
| Java (` + "`kafka-clients`" + `), Spring Kafka, Kafka Streams, Kafka Connect | 0.8.2 | gzip, snappy, lz4 |
| Java: ` + "`SimpleConsumer`" + ` of Kafka 0.8 | 0.8.2 | gzip, snappy, lz4 |
| librdkafka, kcat, confluent-kafka for Python, Go and .NET | ` + "`broker.version.fallback=0.9.0.1`" + ` | gzip, snappy, lz4 |
| Go: sarama | 1.9, and ` + "`Version = V0_8_2_0`" + ` | gzip, snappy; lz4 since ` + "`V0_10_0_0`" + ` |
| Go: franz-go | 1.22 | gzip, snappy, lz4, zstd |
| Go: kafka-go (segmentio) | 0.4 | gzip, snappy, lz4, zstd |
| Python: kafka-python | ` + "`api_version=(0, 8, 0)`" + ` | gzip, snappy; lz4 since ` + "`(0, 8, 2)`" + ` |
| Python: pykafka, with ` + "`compacted_topic=True`" + ` for topics with transactions | 2.8 | gzip, snappy |
| Node.js: kafka-node | 5.0 | gzip, snappy |
| Node.js: no-kafka | 3.4 | gzip, snappy |
| Node.js: KafkaJS | 2.2 | gzip |

Programs that read Kafka's znodes do not work: the consumer groups of Kafka 0.8, and Kafka's tools with the
option ` + "`--zookeeper`" + `. Weir's own tools [accept that option](../operate/image.md#setups-with-zookeeper).
As in Kafka 3 with ZooKeeper, clients can alter the advertised listeners of such a broker, but not the inter-broker one.

Old clients cannot see everything that new clients write:

| Written by new clients | What old clients get |
|---|---|
| headers | records without headers, before Kafka 0.11 |
| timestamps | records without timestamps, before Kafka 0.10 |
| transactions | also the records of aborted transactions, before Kafka 0.11 |
| zstd | the error UNSUPPORTED_COMPRESSION_TYPE (76), before Kafka 2.1. Set ` + "`compression.type=gzip`" + ` for topics that old clients read |

`
