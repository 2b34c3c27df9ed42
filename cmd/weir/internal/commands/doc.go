// Package commands contains the commands of weir for people: topics, groups, users, consume and
// others. They have few flags, print readable tables, and work with any Kafka cluster. Kafka's own
// command-line tools, which scripts use, are in package tools.
//
// Start reading at Connect in session.go. The command lines are in cmd/weir/commands.go.
//
// # Details of consume and produce
//
// With --follow, consume waits until all its topics exist. With --follow and --timeout but no --count, it
// succeeds if it has printed all existing records. The timeout does not interrupt a command whose output is
// blocked. A merge waits five seconds for a partition that sends nothing. It then warns, and prints the rest
// as it arrives.
//
// In --format, a terminal shows a null value as "(tombstone)". With --readable, %k and %s are decoded, but %K
// and %S remain the stored sizes.
//
// produce is always idempotent, and with --keys it skips empty lines. It does not compress by default,
// because KafkaJS, kafka-python and aiokafka need an extra package for snappy, lz4 and zstd. Every client
// reads gzip, so that is the codec for a record that exceeds max.message.bytes. If the user lacks
// DescribeConfigs on the topic, that limit is unknown, and batches have up to 64 KiB.
//
// # Details of groups
//
// A reset replaces an offset outside a partition's range with its start or end offset. The age of the oldest
// unread record needs Read on the topic, and covers the 200 partitions with the most lag.
//
// A broker keeps up to 20,000 rebalances in memory. Through a proxy in single mode, the command sees only
// the current coordinator's. The cause "left" includes a member that exceeds max.poll.interval.ms, and
// "rejoined" a classic member whose cooperative assignor requests a rebalance.
package commands
