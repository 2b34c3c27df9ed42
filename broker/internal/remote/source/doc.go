// Package source reads another Kafka cluster, the source: its topics, settings, offsets, leader
// epochs, groups and records. The source can be any release from Kafka 0.11 on, or Weir. The
// package sends only requests that read, which are listed in versions.go.
//
// Start reading at Client. Its methods ask the right brokers, and try again for a while if leaders
// change or a broker does not answer. A Fetcher fetches records from one broker.
package source
