package state

import (
	"fmt"
	"testing"

	"weir/protocol"
)

func TestRecoveriesSkipIDs(t *testing.T) {
	serial := 0
	expect := func(s *State, r protocol.LastRecovery, context string, want int32) {
		t.Helper()
		begin, err := s.FirstCheckpoint(Writer{}, r)
		if err != nil || s.Apply(begin) != nil || s.Apply(s.NewCheckpoint(Writer{})) != nil {
			t.Fatalf("checkpoint %s: %v", begin.Value, err)
		}
		serial++
		if v := registerVersion(t, s, Version{Subject: fmt.Sprint(context, "s", serial), Text: fmt.Sprint("w", serial)}); v.ID != want {
			t.Errorf("after %+v, subject %s gets id %d, want %d", r, v.Subject, v.ID, want)
		}
	}
	first := protocol.LastRecovery{Number: 1, ID: 500}
	s := newWords()
	expect(s, protocol.LastRecovery{}, "", 1)
	expect(s, first, "", 2_000_501)
	expect(s, first, "", 2_000_502) // another leader
	expect(s, first, ":.lost:", 2_000_501)
	expect(s, protocol.LastRecovery{Number: 2, ID: 7}, "", 4_000_008)

	// The first backup is restored again, without and with evidence of the other recoveries.
	expect(newWords(), protocol.LastRecovery{Number: 1, ID: 9000}, "", 2_009_001)
	expect(newWords(), protocol.LastRecovery{Number: 3, ID: 7}, "", 6_000_008)

	if _, err := s.FirstCheckpoint(Writer{}, protocol.LastRecovery{Number: 1100, ID: 7}); err == nil {
		t.Error("the ids overflow without an error")
	}
}
