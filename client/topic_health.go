package client

import (
	"github.com/twmb/franz-go/pkg/kadm"
)

// Problem describes the partitions that lack a leader or replicas in sync. It returns "" if there
// are none.
func Problem(partitions kadm.PartitionDetails) string {
	leaderless, lagging := 0, 0
	for _, p := range partitions {
		switch {
		case p.Leader < 0:
			leaderless++
		case len(p.ISR) < len(p.Replicas):
			lagging++
		}
	}
	switch {
	case leaderless > 0:
		return plural(leaderless, "partition") + " without a leader"
	case lagging > 0:
		return plural(lagging, "partition") + " with too few replicas in sync"
	}
	return ""
}
