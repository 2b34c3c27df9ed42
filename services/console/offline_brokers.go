package console

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/internal/report/offline"
)

// absence counts the partitions that have a problem only because some brokers do not run. One line
// for all of them tells more than hundreds of rows.
type absence struct {
	Brokers    []int32
	Leaderless bool
	Partitions int
}

// String describes the partitions in a line.
func (a *absence) String() string {
	state, brokers := "under-replicated", "broker "+ids(a.Brokers)+" is"
	if a.Leaderless {
		state = "offline"
	}
	if len(a.Brokers) > 1 {
		brokers = "brokers " + ids(a.Brokers) + " are"
	}
	return plural(a.Partitions, state+" partition") + ": " + brokers + " offline"
}

// partitionProblem returns "offline", "under-replicated" or "".
func partitionProblem(p kadm.PartitionDetail) string {
	switch {
	case p.Leader < 0:
		return "offline"
	case len(p.ISR) < len(p.Replicas):
		return "under-replicated"
	}
	return ""
}

// absences finds out which problems of partitions have this reason. Brokers list in their metadata
// only brokers that run.
type absences struct {
	running []int32
	found   []*absence
	missing []int32 // brokers that have replicas and do not run
}

func newAbsences(m kadm.Metadata) *absences {
	return &absences{running: m.Brokers.NodeIDs()}
}

// explain reports whether the problem of a partition is only that brokers do not run, and counts
// the partition if it is. It is also false for a partition without a problem.
func (a *absences) explain(p kadm.PartitionDetail) bool {
	var absent []int32
	for _, id := range p.Replicas {
		if !slices.Contains(a.running, id) {
			absent = append(absent, id)
		}
	}
	slices.Sort(absent)
	for _, id := range absent {
		if !slices.Contains(a.missing, id) {
			a.missing = append(a.missing, id)
		}
	}
	// Without a leader, the replicas in sync are those that could lead. With a leader, they are
	// those that run and have all records.
	leaderless := p.Leader < 0
	for _, id := range p.Replicas {
		if slices.Contains(p.ISR, id) == leaderless && !slices.Contains(absent, id) {
			return false
		}
	}
	if len(absent) == 0 || !leaderless && len(p.ISR) >= len(p.Replicas) {
		return false
	}
	for _, known := range a.found {
		if known.Leaderless == leaderless && slices.Equal(known.Brokers, absent) {
			known.Partitions++
			return true
		}
	}
	a.found = append(a.found, &absence{absent, leaderless, 1})
	return true
}

// list returns the reasons, that of most partitions first.
func (a *absences) list() []*absence {
	slices.SortStableFunc(a.found, func(x, y *absence) int { return y.Partitions - x.Partitions })
	return a.found
}

// offlineNote says what offline partitions wait for, and how to get them back.
type offlineNote struct {
	offline.Diagnosis
	Command string
}

// explainOffline returns nil unless a running broker lacks the directory of an offline partition. An
// absence describes brokers that are offline.
func (c connection) explainOffline(ctx context.Context) *offlineNote {
	d := c.DiagnoseOffline(ctx)
	if len(d.WithoutDir) == 0 {
		return nil
	}
	return &offlineNote{d, offline.Command("HOST:PORT")} // the console's own address for it may be internal
}

// explainTopics is explainOffline if one of the topics is affected, and otherwise sends no request.
func (c connection) explainTopics(ctx context.Context, topics ...kadm.TopicDetail) *offlineNote {
	if !client.HasOffline(topics...) {
		return nil
	}
	return c.explainOffline(ctx)
}
