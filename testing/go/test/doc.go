// Package test has the tests of package weirtest, which need the binary weir. It is a module of its own,
// so that users of weirtest neither copy these files nor depend on their Kafka client.
package test
