package main

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"weir/broker"
)

// maxTroubledRows limits the list of under-replicated partitions. Without a limit, thousands of
// rows would hide the table of the nodes while a broker is down.
const maxTroubledRows = 20

// printLacks prints a line for each broker with replicas that are out of sync, such as "672
// partitions lack broker 3".
func printLacks(out io.Writer, troubled []broker.PartitionStatus) {
	lacking := map[int32]int{}
	for _, p := range troubled {
		for _, id := range p.Replicas {
			if !slices.Contains(p.ISR, id) {
				lacking[id]++
			}
		}
	}
	if len(lacking) > 0 {
		fmt.Fprintln(out)
	}
	for _, id := range slices.Sorted(maps.Keys(lacking)) {
		if lacking[id] == 1 {
			fmt.Fprintf(out, "1 partition lacks broker %d\n", id)
		} else {
			fmt.Fprintf(out, "%d partitions lack broker %d\n", lacking[id], id)
		}
	}
}
