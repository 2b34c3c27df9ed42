package commands

import (
	"strings"
	"testing"

	"weir/client/rebalance"
)

func TestHiddenPartitionsHaveNoName(t *testing.T) {
	var out strings.Builder
	s := &Session{Streams: Streams{Out: &out, Err: &out}}
	stuck := []rebalance.Stuck{{Topic: "?", Partition: -1, Cause: "not authorized"}}
	(&moveProgress{s: s, warned: map[string]bool{}}).show(rebalance.Progress{Stuck: stuck})
	err := s.printMoves(&moveReport{Stuck: stuck}, "")
	if text := out.String(); err != nil || strings.Contains(text, "-1") || strings.Count(text, "not authorized") != 2 {
		t.Errorf("got the error %v and the output\n%s", err, text)
	}
}
