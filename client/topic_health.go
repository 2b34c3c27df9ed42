package client

import (
	"github.com/twmb/franz-go/pkg/kadm"

	"weir/internal/text/quantity"
)

// Problem describes the partitions that lack a leader or replicas in sync, for the tables and the
// JSON that scripts read. It returns "" if there are none.
func Problem(partitions kadm.PartitionDetails) string {
	switch offline, underReplicated := countUnhealthy(partitions); {
	case offline > 0:
		return quantity.Of(offline, "partition") + " without a leader"
	case underReplicated > 0:
		return quantity.Of(underReplicated, "partition") + " with too few replicas in sync"
	}
	return ""
}

// Unhealthy is Problem in Kafka's terms, for messages and the console.
func Unhealthy(partitions kadm.PartitionDetails) string {
	switch offline, underReplicated := countUnhealthy(partitions); {
	case offline > 0:
		return quantity.Of(offline, "offline partition")
	case underReplicated > 0:
		return quantity.Of(underReplicated, "under-replicated partition")
	}
	return ""
}

// HasOffline reports whether a partition of the topics has no leader.
func HasOffline(topics ...kadm.TopicDetail) bool {
	for _, t := range topics {
		if offline, _ := countUnhealthy(t.Partitions); offline > 0 {
			return true
		}
	}
	return false
}

func countUnhealthy(partitions kadm.PartitionDetails) (offline, underReplicated int) {
	for _, p := range partitions {
		switch {
		case p.Leader < 0:
			offline++
		case len(p.ISR) < len(p.Replicas):
			underReplicated++
		}
	}
	return offline, underReplicated
}
