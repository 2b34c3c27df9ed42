package raft

import (
	"log/slog"
	"strings"
	"testing"
)

// The election of a sole voter is routine, in a new cluster and after a restart.
func TestSoleVoterStartsWithoutWarning(t *testing.T) {
	c := testConfig(t.TempDir())
	for _, which := range []string{"first", "second"} {
		var log strings.Builder
		c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		if err := start(t, c).Close(); err != nil {
			t.Fatal(err)
		}
		if log.Len() > 0 {
			t.Errorf("the %s start logged %s", which, &log)
		}
	}
}
