// Package export writes a data directory on which Apache Kafka 4.4 starts: topics with their
// records, settings, users, ACLs, quotas, groups and transactions. It gets the records in whole
// batches, and does not know where they come from.
//
// Kafka starts without a word on a directory that it does not understand, and then has no records.
// So each file here has a reason: a partition needs its id, which the metadata must have too, and
// the metadata need a checkpoint with an end. Kafka makes all other files, such as indexes, at its
// first start. Start reading at Directory.
package export
