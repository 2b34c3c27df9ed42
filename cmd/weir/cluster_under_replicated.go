package main

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"weir/internal/report/status"
)

// maxTroubledRows limits the list of under-replicated partitions. Without a limit, thousands of
// rows would hide the table of the nodes while a broker is down.
const maxTroubledRows = 20

// printLacks prints a line for each broker with replicas that are out of sync, such as "672
// under-replicated partitions: broker 3 is offline".
func printLacks(out io.Writer, s *status.Cluster) {
	lacking := status.Trouble(s).OutOfSync
	if len(lacking) > 0 {
		fmt.Fprintln(out)
	}
	for _, id := range slices.Sorted(maps.Keys(lacking)) {
		partitions, state := "partitions", "out of sync"
		if lacking[id] == 1 {
			partitions = "partition"
		}
		if b := s.Member(id).Broker; b == status.Fenced || b == status.Unreachable {
			state = "offline"
		} else if slices.Contains(s.Offline.WithoutDir, id) {
			state = "running without their log directory"
		}
		fmt.Fprintf(out, "%d under-replicated %s: broker %d is %s\n", lacking[id], partitions, id, state)
	}
}
