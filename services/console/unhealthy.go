package console

import (
	"net/http"

	"weir/client"
)

// unhealthyPage lists the partitions behind a count of problems.
type unhealthyPage struct {
	State    *client.ClusterState
	Filtered bool
	Rows     []unhealthyRow
	Headings []heading
	Pages    pager
}

type unhealthyRow struct {
	client.TopicPartition
	Problem       string
	Replicas, ISR []int32
}

var unhealthyColumns = []column[unhealthyRow]{
	textColumn("topic", "Topic", func(r *unhealthyRow) string { return r.Topic }),
	numberColumn("partition", "Partition", func(r *unhealthyRow) int32 { return r.Partition }),
	textColumn("problem", "Problem", func(r *unhealthyRow) string { return r.Problem }),
	textColumn("replicas", "Replicas", func(r *unhealthyRow) string { return ids(r.Replicas) }),
	textColumn("in-sync", "In-sync replicas", func(r *unhealthyRow) string { return ids(r.ISR) }),
}

// showUnhealthy lists the offline and under-replicated partitions. The address can select a topic, a problem,
// and the offline brokers that are its only cause.
func showUnhealthy(k *cluster, r *http.Request) (*page, error) {
	metadata, state, err := k.ReadCluster(r.Context())
	if err != nil {
		return nil, err
	}
	query := r.URL.Query()
	selects := func(name, value string) bool { return query.Get(name) == "" || query.Get(name) == value }
	p := &unhealthyPage{State: state, Filtered: query.Get("topic")+query.Get("problem")+query.Get("brokers") != ""}
	reasons := newAbsences(metadata)
	for _, t := range metadata.Topics.Sorted() {
		for _, d := range t.Partitions.Sorted() {
			d = state.Settled(d)
			problem, absent := partitionProblem(d), reasons.causeOf(d)
			if problem != "" && selects("topic", t.Topic) && selects("problem", problem) && selects("brokers", ids(absent)) {
				p.Rows = append(p.Rows, unhealthyRow{client.TopicPartition{Topic: t.Topic, Partition: d.Partition},
					problem, d.Replicas, d.ISR})
			}
		}
	}
	p.Headings = sortRows(r, "sort", p.Rows, unhealthyColumns)
	p.Rows, p.Pages = pageOf(r, p.Rows)
	return &page{Template: "unhealthy", Title: "Offline or under-replicated partitions", Section: "topics", Data: p}, nil
}
