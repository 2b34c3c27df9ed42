// Package store keeps the state of a schema registry in a topic, and elects the registry that may
// write. It is a client of any Kafka cluster, and understands Confluent's registries on the same
// topic.
//
// Start with Open in store.go. election.go has the group protocol.
package store
