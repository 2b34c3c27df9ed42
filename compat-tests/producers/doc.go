// Package producers checks that running producers of five client libraries continue when their
// partition is replaced: after a reset, after the topic is created again, and when the earlier
// records are in Kafka's files or in the source of a branch. It needs Java, Maven, Python with pip,
// and Node.js with npm.
package producers
