// Package metadata reads and writes the metadata that Apache Kafka keeps on its disks, in the
// directory __cluster_metadata-0: topics, settings, users, ACLs and quotas.
//
// Kafka and Weir store the same kinds of records, so package controller decodes them, and the
// result is an image as a controller of Weir has it. Image.Records gives the records that build it.
// This package knows Kafka's files: checkpoints, the log behind them, and the transactions in it.
// It reads the metadata of Kafka 3.3 to 4.4.
//
// Start reading at ReadDir.
package metadata
