// Package control is the control API, with which tests write and read records, wait for groups, inject
// faults and stop brokers. docs/reference/control.md describes it for users. It calls the request handlers in
// its own process, so it needs no authentication and meets no faults.
//
// A wait that times out has the hint about slow commits only after 2 to 5 seconds without a commit. Share
// groups, manually assigned partitions and tests with faults get no hint. Jest and Vitest print one for
// each file, and brokertest prints none in virtual time.
//
// Start with Control in control.go. http.go serves its methods, and each other file has one resource.
//
// The test packages print only the first hint, on standard error or in pytest's summary. Gradle without
// --info, and go test with package arguments but without -v, hide that output for tests that pass.
//
// A wait misses the topics of a removed member that had joined through a broker in another process, and can
// miss topics after the process has seen more than 10,000 consumers. A classic consumer with a pattern
// reports only the topics that existed at its last metadata refresh. The fact unnoticed-topic can be wrong if
// another client has the same client id, or if the consumer has unsubscribed from the topic. In all these
// cases, a test has to specify the topics.
//
// The summary of a failed test has at most 40 lines: the clients since the last reset, the topics with their
// newest records, the groups with their lag, and the findings and facts. If a part is incomplete, the text
// says why.
//
// After a fault or a move of the coordinator, a reset can take up to 10 seconds to remove a group member
// whose connection is closed.
package control
