package status

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Totals counts the partitions of all topics, including those that the user may not describe. It
// has no names, so Describe on the cluster is enough to read it.
type Totals struct {
	Partitions      int `json:"partitions"`
	UnderReplicated int `json:"underReplicated"` // includes the offline ones
	Offline         int `json:"offline"`
	// The remaining counts are by broker id.
	Leads     map[int32]int `json:"leads,omitempty"`
	Replicas  map[int32]int `json:"replicas,omitempty"`
	OutOfSync map[int32]int `json:"outOfSync,omitempty"` // replicas of under-replicated partitions
}

// Count adds a partition to t. The replicas that a reassignment is adding need not be in sync.
func Count(t *Totals, p Partition, adding int) {
	if t.Replicas == nil {
		t.Leads, t.Replicas, t.OutOfSync = map[int32]int{}, map[int32]int{}, map[int32]int{}
	}
	t.Partitions++
	if p.Leader < 0 {
		t.Offline++
	} else {
		t.Leads[p.Leader]++
	}
	troubled := p.isTroubled(adding)
	if troubled {
		t.UnderReplicated++
	}
	for _, id := range p.Replicas {
		t.Replicas[id]++
		if troubled && !slices.Contains(p.ISR, id) {
			t.OutOfSync[id]++
		}
	}
}

// isTroubled also checks the leader, because an offline partition can keep its last replica in the ISR.
func (p Partition) isTroubled(adding int) bool {
	return p.Leader < 0 || len(p.ISR) < len(p.Replicas)-adding
}

// Trouble returns the best known counts of under-replicated partitions, offline partitions and
// replicas that are out of sync. The other fields of the result are meaningless.
func Trouble(s *Cluster) (t Totals) {
	for _, p := range s.Troubled {
		Count(&t, p, 0)
	}
	if s.Partial && s.Totals != nil && s.Totals.UnderReplicated > t.UnderReplicated {
		return *s.Totals
	}
	return t
}

// Uncertain reports whether more partitions may be under-replicated than are counted.
func (s *Cluster) Uncertain() bool { return s.Stale || s.Partial && s.Totals == nil }

// CheckInSync returns nil only if a state from ReadFrom proves that the cluster has an active
// controller, and that the replicas of all topics are in sync.
func CheckInSync(s *Cluster) error {
	if s.Stale {
		return errors.New(s.Warning())
	}
	var reasons []string
	trouble := Trouble(s)
	if trouble.UnderReplicated == 0 && s.Totals != nil { // they can be newer than the list
		trouble = *s.Totals
	}
	if trouble.UnderReplicated > 0 {
		reasons = append(reasons, fmt.Sprintf("under-replicated partitions: %d, of which %d offline",
			trouble.UnderReplicated, trouble.Offline))
	}
	if len(s.Offline.WithoutDir) > 0 {
		reasons = append(reasons, s.Offline.Cause()+" (weir cluster status without --wait names the remedies)")
	}
	// A broker that has crashed stays in the ISRs until its session expires.
	for _, m := range s.Members {
		switch {
		case m.Replicas == 0:
		case m.Broker != Alive:
			reasons = append(reasons, fmt.Sprintf("broker %d is offline", m.ID))
		case m.notReady:
			reasons = append(reasons, fmt.Sprintf("broker %d is not ready: %s", m.ID, m.Problem))
		case m.Health == Unknown && m.Lag != 0:
			reasons = append(reasons, fmt.Sprintf("broker %d lacks the latest metadata", m.ID))
		}
	}
	// A controller that has lost its majority stays active until it notices. And with one voter down,
	// the next restart of a rolling upgrade could cost the majority.
	silent := s.ids(func(m *Member) bool { return m.Voter && m.Responds != nil && !*m.Responds })
	if len(silent) > 0 {
		reasons = append(reasons, "the metadata quorum gets no response from "+nodeList(silent))
	}
	if s.Uncertain() {
		reasons = append(reasons, "topics may be hidden from the user, and this broker does not count them: grant "+
			"Describe on all topics")
	}
	if len(reasons) > 0 {
		return errors.New(strings.Join(reasons, "; "))
	}
	return nil
}
