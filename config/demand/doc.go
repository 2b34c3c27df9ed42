// Package demand keeps a server from ignoring a request for security.
//
// Weir reads the configuration of other products, and ignores what it does not implement. The invariant
// is that a config that demands authentication, authorization or encryption on a served port is
// either met, or that port stays closed. Each such config has a Rule: Kafka's beside the code that
// reads Kafka's configs, all others in table.go. A server describes what its port does as Features, and
// calls Check before it listens.
//
// A config demands nothing if its value is empty or turns the feature off, if the port does not use
// what it configures, or if it belongs to a port that Weir does not serve, such as JMX, ZooKeeper,
// Confluent's metadata service or Redpanda's admin API. Those ports have no rules.
package demand
