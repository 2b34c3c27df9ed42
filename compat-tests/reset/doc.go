// Package reset tests clients over resets of the broker: they stay connected, as those of a test suite
// do. It contains only tests, which make compat runs, and most need Java, Python, Node.js or kcat.
// More tests of Go's clients are in ../reset_test.go.
//
// TestSuites generates the tests (generate_test.go), runs their steps (steps_test.go), and compares
// the result of a probe (probe_test.go) with that on a new broker.
//
// # Clients that need a restart
//
// docs/reference/fixtures.md tells users to restart their clients after certain tests. These are the symptoms, whose
// causes are in exceptions_test.go:
//
//   - Any producer sends to partitions that do not exist, or only to the first, after a test gave a topic
//     another number of partitions, also by auto-creating it.
//   - After a test deleted a topic, a franz-go producer no longer sends to it, or its consumer stalls after
//     UNKNOWN_TOPIC_ID. librdkafka 2.4 to 2.8 crashes or loses the topic.
//   - A kafka-go producer with acks=0 loses records, and a KafkaJS producer loses or repeats them, after a
//     test stopped a broker, moved a leader or deleted a topic.
//   - A librdkafka producer reports an unknown topic that is not in the fixtures, after a test stopped a
//     broker or took long. It hangs in its next transaction after a test crashed the only broker.
//   - A librdkafka consumer stalls for up to five minutes after a test recreated its topic in a cluster.
//   - librdkafka's share consumer stalls for up to five minutes after a leader has moved, if any earlier test
//     deleted its topic.
//   - An aiokafka consumer skips records after a test deleted its topic, or restarted its coordinator, just
//     before the reset.
//   - kcat exits after a test removed its topic, or stopped all brokers.
//   - A KafkaJS consumer exits after a test stopped a broker, or gave its topic fewer partitions. In a
//     cluster, its group has two members and keeps rebalancing after a test evicted it or restarted its
//     coordinator, and it gets records twice after such a restart or injected Fetch errors.
//   - A KafkaJS consumer, or librdkafka's share consumer, stops with UNKNOWN_SERVER_ERROR after a test made
//     message.max.bytes too small for the coordinator.
//
// # Failures without an exception
//
// These are rare, and an exception for their symptoms would hide bugs of the broker:
//
//   - A librdkafka 2.16 consumer deadlocks if its broker stops while it validates an offset. It then sends and logs
//     nothing. Its threads wait in rd_kafka_toppar_undelegate and rd_kafka_metadata_refresh_topics.
//   - An aiokafka consumer has no partitions if a starved broker takes more than a second to auto-create its topic.
package reset
