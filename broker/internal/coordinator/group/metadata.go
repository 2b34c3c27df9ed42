package group

import (
	"iter"

	"weir/protocol"
)

// Metadata gives the machine access to one version of the metadata of the cluster. It never
// changes: a call of MetadataChanged passes a new one.
type Metadata interface {
	// Version increases with every change.
	Version() int64
	// TopicID returns the id of a topic.
	TopicID(name string) (protocol.UUID, bool)
	// TopicName returns the name of a topic.
	TopicName(id protocol.UUID) (string, bool)
	// Partitions returns the number of partitions of a topic, or 0 if the topic does not exist.
	Partitions(name string) int32
	// Racks returns the racks of the brokers with a replica of the partition, sorted. Brokers
	// without a rack are left out.
	Racks(name string, partition int32) []string
	// Topics yields the names of all topics, sorted.
	Topics() iter.Seq[string]
}

// Client is the client that sent a request.
type Client struct {
	ID    string // client.id
	Host  string // client address in Kafka's form: "/127.0.0.1"
	NewID string // a new random uuid, used for a member without an id
	// MayDescribe reports whether the client may describe a topic. If it is nil, the client may
	// describe all topics. Regular expressions of the group do not match other topics. The machine
	// also calls it after the request, and its result must not depend on anything that the machine
	// can change.
	MayDescribe func(topic string) bool
}
