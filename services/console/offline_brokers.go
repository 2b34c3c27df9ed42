package console

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/internal/report/offline"
)

// absence counts the partitions that have a problem only because some brokers do not run.
type absence struct {
	Brokers    []int32
	Leaderless bool
	Partitions int
}

// String describes the partitions in a line.
func (a *absence) String() string {
	brokers := "broker " + ids(a.Brokers) + " is"
	if len(a.Brokers) > 1 {
		brokers = "brokers " + ids(a.Brokers) + " are"
	}
	return plural(a.Partitions, a.Problem()+" partition") + ": " + brokers + " offline"
}

// Problem returns the partitionProblem of the partitions.
func (a *absence) Problem() string {
	if a.Leaderless {
		return "offline"
	}
	return "under-replicated"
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
	for _, id := range p.Replicas {
		if !slices.Contains(a.running, id) && !slices.Contains(a.missing, id) {
			a.missing = append(a.missing, id)
		}
	}
	absent, leaderless := a.causeOf(p), p.Leader < 0
	if len(absent) == 0 {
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

// causeOf returns the brokers that do not run, if the partition has a problem and they are its only cause.
func (a *absences) causeOf(p kadm.PartitionDetail) (absent []int32) {
	if partitionProblem(p) == "" {
		return nil
	}
	// Without a leader, the replicas in sync are those that could lead. With a leader, they are
	// those that run and have all records.
	leaderless := p.Leader < 0
	for _, id := range p.Replicas {
		if !slices.Contains(a.running, id) {
			absent = append(absent, id)
		} else if slices.Contains(p.ISR, id) == leaderless {
			return nil
		}
	}
	slices.Sort(absent)
	return absent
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
