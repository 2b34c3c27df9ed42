package brokertest

import (
	"context"
	"testing"

	"weir/broker"
)

// Fixtures creates the topics, group configs, users, access control entries and records in the
// directory dir when a broker starts. docs/reference/fixtures.md describes the files. A mistake in a
// file fails the test.
func Fixtures(dir string) Option { return Set("fixtures", dir) }

// Reset resets a broker to the state after its start, so that many tests can share one broker. It
// takes milliseconds. Clients may stay connected: see [broker.Broker.Reset].
func Reset(t testing.TB, b *broker.Broker) {
	t.Helper()
	ResetWith(t, b, broker.ResetOptions{})
}

// ResetWith is [Reset] with options, such as the removal of group members that are still connected.
func ResetWith(t testing.TB, b *broker.Broker, options broker.ResetOptions) {
	t.Helper()
	showIfFailed := summarizeOnFailure(t, b.Control())
	showIfFailed() // the reset removes the evidence
	// The context of a test has ended when t.Cleanup calls Reset.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), startTimeout)
	defer cancel()
	if err := b.ResetWith(ctx, options); err != nil {
		t.Fatalf("brokertest: %v", err)
	}
}
