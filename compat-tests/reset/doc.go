// Package reset tests clients over resets of the broker: they stay connected, as those of a test suite
// do. It contains only tests, which make compat runs, and most need Java, Python, Node.js or kcat.
// More tests of Go's clients are in ../reset_test.go.
//
// TestSuites generates the tests (generate_test.go), runs their steps (steps_test.go), and compares
// the result of a probe (probe_test.go) with that on a new broker.
package reset
