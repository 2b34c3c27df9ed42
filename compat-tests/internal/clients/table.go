package clients

import (
	"slices"
	"testing"

	"weir/compat-tests/internal/packages"
)

// Client is a row of the table.
type Client struct {
	Name string
	// Acks is the producer's default. Unless it is -1 (all), a successful Send does not mean that the
	// records survive their leader. With 0, it does not even mean that the leader has them.
	Acks int
	// Share reports whether the consumer joins a share group. Commit then acknowledges its records.
	Share bool

	short bool // part of the table with -short
	library
}

// The rows for -short are four implementations of the protocol that the Go tests do not use.
var table = []Client{
	{Name: "java-3.9", Acks: -1, library: java("3.9.1")},
	{Name: "java-4.4", Acks: -1, library: java("4.4.0"), short: true},
	{Name: "confluent-kafka-2.8", Acks: -1, library: python(packages.ConfluentKafka28Python, "confluent-kafka", packages.ConfluentKafka28)},
	{Name: "confluent-kafka", Acks: -1, library: python("python3", "confluent-kafka", packages.ConfluentKafka), short: true},
	// The system's version. Its producer does not stay connected: each Send is a process, because kcat
	// buffers its input. It has no explicit commit, so Commit waits for the automatic one. It exits
	// after an error, and when all brokers are down.
	{Name: "kcat", Acks: -1, library: kcat{}},
	{Name: "kafkajs", Acks: -1, library: driver(kafkaJS), short: true},
	// After INVALID_RECORD, its producer fails all later records, also with Apache Kafka.
	{Name: "kafka-python", Acks: -1, library: python("python3", "kafka-python", packages.KafkaPython), short: true},
	{Name: "aiokafka", Acks: 1, library: python("python3", "aiokafka", packages.AIOKafka)},
	{Name: "franz-go", Acks: -1, library: franzGo{}},
	// Its commit has no result: Read or Close returns the error.
	{Name: "sarama", Acks: 1, library: saramaGo{}},
	// It ignores keys when it chooses partitions, and commits only in Commit.
	{Name: "kafka-go", Acks: 0, library: kafkaGo{}},
}

// shareTable has the share consumers, which Each leaves out. Where they start is a config of their group.
var shareTable = []Client{
	{Name: "franz-go-share", Acks: -1, Share: true, library: franzGo{share: true}},
	{Name: "confluent-kafka-share", Acks: -1, Share: true, library: python("python3", "confluent-kafka-share", packages.ConfluentKafka)},
}

// WithShareConsumers returns the rows of [All], and the share consumers. With -short, it adds only
// franz-go and its share consumer to the four rows.
func WithShareConsumers() []Client {
	return slices.DeleteFunc(slices.Concat(table, shareTable), func(c Client) bool {
		_, isFranzGo := c.library.(franzGo)
		return testing.Short() && !c.short && !isFranzGo
	})
}

// All returns the rows, or four rows with -short. A row is installed when it is first used, and fails
// if its runtime is missing.
func All() []Client {
	return slices.DeleteFunc(slices.Clone(table), func(c Client) bool { return testing.Short() && !c.short })
}

// Each runs a subtest for each row of [All].
func Each(t *testing.T, test func(*testing.T, Client)) {
	for _, c := range All() {
		t.Run(c.Name, func(t *testing.T) { test(t, c) })
	}
}
