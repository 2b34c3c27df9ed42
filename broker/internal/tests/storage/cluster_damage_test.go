package storage_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// The last leader has lost records and returns first. The other replica keeps them and leads,
// whether or not it counts as complete.
func TestDamagedLeaderWaitsForHealthyReplica(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c, _ := testbed.StartClusterOf(t, 3, broker.ClusterConfig{Dir: dir, SetOf: testbed.BrokersOfFirst})
	x := testbed.NewClusterClient(t, c)
	do := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	restart := func(id int32) {
		t.Helper()
		ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
		defer cancel()
		do(c.Restart(ctx, id))
		delete(x.Conns, id)
	}
	reach := func(leader int32, isr ...int32) {
		t.Helper()
		testbed.Eventually(t, "the leader and the ISR", func() bool {
			p, _ := x.Partition("t", 0)
			return p.Leader == leader && testbed.SameSet(p.ISR, isr)
		})
	}
	x.Create(t, "t", 2, 3)
	want := []string{"a", "b", "c"}
	for _, value := range want {
		testbed.Eventually(t, "a record is taken", func() bool { return x.Produce(2, "t", value) == nil })
	}
	for _, round := range []struct {
		damaged, healthy int32
		stop             func(int32) error
		leaders          []int32
	}{
		{2, 3, c.Stop, []int32{3}},
		// No replica is complete, so the logs are compared. If the repair comes first, they are equal.
		{3, 2, func(id int32) error { return testbed.LosePower(c, id) }, []int32{2, 3}},
	} {
		do(round.stop(round.healthy))
		reach(round.damaged, round.damaged)
		do(testbed.Kill(c, round.damaged))
		segments, _ := filepath.Glob(filepath.Join(dir, string('0'+round.damaged), "t-0.*", "wal", "*"))
		if len(segments) == 0 {
			t.Fatal("no segment was found")
		}
		do(os.Truncate(segments[0], 100))
		restart(round.damaged)
		reach(-1)
		restart(round.healthy)
		testbed.Eventually(t, "a leader with both replicas in sync", func() bool {
			p, _ := x.Partition("t", 0)
			return slices.Contains(round.leaders, p.Leader) && testbed.SameSet(p.ISR, []int32{2, 3})
		})
		_, id := x.Partition("t", 0)
		for _, replica := range []int32{2, 3} {
			testbed.Eventually(t, "all records are there", func() bool {
				values, _ := x.Read(t, replica, "t", id)
				return slices.Equal(values, want)
			})
		}
	}
}
