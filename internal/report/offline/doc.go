// Package offline says what partitions without a leader wait for, and how to get them back. Brokers'
// logs, the commands, the doctor and the console all use its texts, so that they agree. The standard
// fields of a Metadata response are enough, so it also works for Kafka, through a proxy, and without
// permissions on the cluster. Start with Diagnosis.
package offline
