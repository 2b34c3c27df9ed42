// Package ephemeral ties a process to the test that has started it: the process learns when the
// test ends, and its files do not outlive it. It knows nothing of brokers.
//
// Start reading at directory.go.
package ephemeral
