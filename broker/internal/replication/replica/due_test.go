package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
)

// The timers visit a partition while it has work for them, and not afterwards.
func TestTimersVisitOnlyPartitionsWithWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1)
		defer b.close()
		topic := b.topic("t", []int32{1, 2}, 0, 0, 0)
		follow := func(n int32, offset int64) {
			b.m.Read(partition.ID{Topic: topic, Partition: n}, &partition.ReadRequest{
				Offset: offset, Isolation: partition.ReadToEnd, LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: 2, ReplicaEpoch: -1,
			}, new(partition.ReadResult))
		}
		expect := func(when string, want map[taskSet]int) {
			t.Helper()
			for task := taskHints; task != 0; task <<= 1 {
				if got := len(b.m.dirs[0].scheduler.list(task)); got != want[task] {
					t.Errorf("%s: task %06b visits %d partitions, want %d", when, task, got, want[task])
				}
			}
		}
		for n := range int32(3) {
			follow(n, 0)
		}
		synctest.Sleep(6 * time.Minute) // all these timers have run, also those that are due at its end
		expect("idle", nil)
		b.ok(partition.ID{Topic: topic}, 1)
		expect("after an append", map[taskSet]int{taskLaggards: 1, taskRetention: 1})
		follow(0, 1)
		expect("after its replication", map[taskSet]int{taskLaggards: 1, taskRetention: 1, taskHints: 1})
		synctest.Sleep(6 * time.Minute)
		expect("idle with a record that will expire", map[taskSet]int{taskRetention: 1})
		b.change(&controller.RemoveTopicRecord{TopicID: topic})
		expect("deleted", nil)
	})
}

func TestIdleWait(t *testing.T) {
	for _, x := range []struct {
		settings    fetchSettings
		lagMs, want int64
	}{
		{fetchSettings{waitMs: 500, minBytes: 1}, 30_000, 5000},
		{fetchSettings{waitMs: 500, minBytes: 1}, 6000, 1000},
		{fetchSettings{waitMs: 500, minBytes: 1}, 1000, 500},
		{fetchSettings{waitMs: 500, minBytes: 2}, 30_000, 500},
	} {
		if x.settings.setIdleWait(x.lagMs); x.settings.idleWaitMs != x.want {
			t.Errorf("%+v with a lag of %d ms: want %d ms", x.settings, x.lagMs, x.want)
		}
	}
}
