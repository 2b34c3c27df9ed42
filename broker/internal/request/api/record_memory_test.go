package api

import (
	"testing"

	"weir/internal/sys/budget"
)

// A response with records does not wait, so a busy partition must not overtake a large batch.
func TestLargeConversionIsNotOvertaken(t *testing.T) {
	s := Server{Budget: budget.New(budget.Limits{Memory: 128 << 20, Source: "test"})}
	m, large := s.newRecordMemory(maxKeptByFetch), s.Budget.Records.Size()
	if m.Reserve(large) || m.Reserve(100) {
		t.Fatal("the response has records before it has waited for its first batch")
	}
	n := m.denied
	if m.Reset(); !m.await(t.Context(), n) || !m.Reserve(large) {
		t.Fatal("the batch is denied after the wait")
	}
	if m.Settle(large, large/2); m.Reserve(large) || !m.Reserve(100) {
		t.Error("after the first batch, exactly those that fit must be accepted")
	}
}
