// Package testbed starts brokers and sends raw requests for the tests in broker and below
// broker/internal/tests. Start reading at bed.go for one broker, or at cluster.go for several.
package testbed
