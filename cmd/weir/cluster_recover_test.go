package main

import (
	"strings"
	"testing"

	"weir/broker"
)

// No node is lost if most voters have only lost their metadata.
func TestRecoverySaysWhatIsLost(t *testing.T) {
	var with, without strings.Builder
	printRecovery(&with, broker.Recovery{Survivors: []int32{3}, Lost: []int32{1, 2}, Offline: []string{"t-0"},
		Histories: []string{"one", "other"}})
	printRecovery(&without, broker.Recovery{Survivors: []int32{1, 2, 3}})
	for _, text := range []string{"Lost nodes: 1,2.", "stay offline (1): t-0", "Wipe the lost nodes",
		"different histories:\n  - one\n  - other\n"} {
		if !strings.Contains(with.String(), text) {
			t.Errorf("%q is missing in %s", text, &with)
		}
	}
	if text := without.String(); strings.Contains(text, "Lost nodes") || strings.Contains(text, "Wipe") {
		t.Error(text)
	}
}
