// Package weirtest runs a real Kafka broker for tests: the binary weir, in a child process. It uses only
// the standard library, so a library can copy its files into an internal directory.
//
// [Start] gives a test its own broker. To share one, call [Launch] in TestMain and [Broker.Use] in each
// test. Weir's docs/reference/control.md defines the operations of [Kafka].
//
// Start with process.go, which runs the binary. broker.go sends requests to it, and kafka.go has the
// operations for a test.
package weirtest
