// Package tools contains Weir's versions of Kafka's command-line tools, such as kafka-topics.
// Their flags, output and exit codes are those of Kafka 4.4. They work with any Kafka cluster.
//
// Start reading at commands.go, which lists them. Each tool has a file of its own. Package flags
// reads the command lines, package client connects to the cluster.
package tools
