// Package membership detects which nodes of a cluster are alive, using Serf. It only reports facts:
// it does not fence brokers or change voters. Its streams and packets share the port of the streams
// between nodes (package stream). Start reading at Start.
//
// Gossip does not probe a member whose round trip exceeds about 90 ms (distant.go). Such a host's failure can
// take broker.session.timeout.ms to detect, as in Kafka.
//
// The layer has the gossip and the streams between nodes. It may import protocol and internal.
package membership
