package console

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// A broker that does not run explains the problems of its partitions, and no others.
func TestAbsentBrokers(t *testing.T) {
	m := kadm.Metadata{Brokers: kadm.BrokerDetails{{NodeID: 1}, {NodeID: 2}}}
	all := newAbsences(m)
	for _, c := range []struct {
		leader        int32
		replicas, isr []int32
		want          bool
	}{
		{1, []int32{1, 2}, []int32{1, 2}, false},
		{1, []int32{1, 2}, []int32{1}, false},
		{1, []int32{1, 3}, []int32{1}, true},
		{2, []int32{3, 2, 1}, []int32{1, 2}, true},
		{2, []int32{3, 2, 1}, []int32{2}, false}, // broker 1 is behind too
		{-1, []int32{3}, []int32{3}, true},
		{-1, []int32{2, 3}, []int32{3}, true},
		{-1, []int32{2, 3}, []int32{2}, false},
		{-1, []int32{3, 4}, []int32{3, 4}, true},
		{1, []int32{1, 3}, []int32{1, 3}, false}, // the broker has only just stopped
	} {
		p := kadm.PartitionDetail{Leader: c.leader, Replicas: c.replicas, ISR: c.isr}
		if got := all.explain(p); got != c.want {
			t.Errorf("leader %d, replicas %v, in sync %v: %v", c.leader, c.replicas, c.isr, got)
		}
	}
	const want = "[2 under-replicated partitions: broker 3 is offline 2 offline partitions: broker 3 is offline " +
		"1 offline partition: brokers 3, 4 are offline]"
	if got := fmt.Sprint(all.list()); got != want || len(all.missing) != 2 {
		t.Errorf("%s, missing %v, want %s", got, all.missing, want)
	}
}
