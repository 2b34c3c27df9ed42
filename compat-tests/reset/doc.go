// Package reset tests the clients that need Java, Python, Node.js or kcat over a reset of the broker: they stay
// connected, as those of a test suite do. It contains only tests, which make compat runs. Go's
// clients are in ../reset_test.go.
package reset
