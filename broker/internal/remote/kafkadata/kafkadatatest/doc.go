// Package kafkadatatest has data directories of real Kafka brokers, for tests. Unpack writes a
// sample into a folder of the test, and ReadAnswers returns what Kafka itself says about the
// sample. testdata/README.md describes the samples.
package kafkadatatest
