// Package status is a Kafka client that reads the state of a cluster: its nodes and their health,
// the metadata quorum, and the under-replicated partitions. weir cluster status, weir brokers and
// the console all use it, so that they agree. It uses Kafka's own requests, with one tagged field
// (survey.go), so any broker of the cluster can respond. Start with Read.
package status
