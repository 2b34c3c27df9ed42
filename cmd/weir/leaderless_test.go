package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"weir/internal/report/status"
)

// The status of a cluster whose partitions have no leader names the command that elects one.
func TestStatusNamesTheElection(t *testing.T) {
	const command = "weir kafka-leader-election --bootstrap-server host:9092 --election-type unclean"
	for _, leader := range []int32{-1, 2} {
		var out strings.Builder
		s := &status.Cluster{}
		text := fmt.Sprintf(`{"underReplicated":[{"topic":"orders","leader":%d,"replicas":[1,2]}]}`, leader)
		if err := json.Unmarshal([]byte(text), s); err != nil {
			t.Fatal(err)
		}
		if err := printStatus(&out, s, "host:9092"); err != nil {
			t.Fatal(err)
		}
		if named := strings.Contains(out.String(), command); named != (leader < 0) {
			t.Errorf("leader %d:\n%s", leader, out.String())
		}
	}
}
