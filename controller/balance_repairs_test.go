package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// withLostBroker has three partitions of 10 GiB that only broker 3 can repair. It reports usage.
func withLostBroker(t *testing.T, usage *DiskUsage) *balancing {
	b := newBalancing(t, "repair", 4)
	b.create(assigned("t", slices.Repeat([][]int32{{1, 2, 4}}, 3)...))
	b.usage = map[int32]*DiskUsage{3: usage, 1: {Capacity: 1 << 40,
		Sizes: map[string]map[int32]int64{b.m.Topic("t").ID.String(): {0: 10 << 30, 1: 10 << 30, 2: 10 << 30}}}}
	b.down[4] = true
	return b
}

func (b *balancing) wantRepairs(started int, waiting WaitingRepairs) {
	b.t.Helper()
	if got := b.c.WaitingRepairs(); len(b.started) != started || got != waiting {
		b.t.Fatalf("%d moves have started, and %+v wait; want %d and %+v", len(b.started), got, started, waiting)
	}
}

// The report of the target never shows the end of the copy.
func TestRepairStopsAtTheDiskLimit(t *testing.T) {
	b := withLostBroker(t, &DiskUsage{Capacity: 100 << 30, Used: 65 << 30})
	b.stalled = true
	b.run(20 * time.Minute)
	b.wantRepairs(1, WaitingRepairs{DiskSpace: 2})
	b.stalled, b.usage[3].Sizes = false, map[string]map[int32]int64{b.m.Topic("t").ID.String(): {0: 1}}
	b.run(2 * time.Minute)
	b.wantRepairs(1, WaitingRepairs{DiskSpace: 2})
	b.commit([]Record{&ConfigRecord{BrokerConfig, "", "cluster.balance.max.disk.percent", new("90")}})
	b.run(5 * time.Second)
	b.wantRepairs(2, WaitingRepairs{DiskSpace: 1})
	b.c = New(b.c.cfg)
	b.run(time.Minute)
	b.wantRepairs(2, WaitingRepairs{Paused: 1})
}

func TestRepairNeedsTheSpaceOfDirectories(t *testing.T) {
	b := withLostBroker(t, &DiskUsage{})
	b.run(20 * time.Minute)
	if b.wantRepairs(0, WaitingRepairs{DiskSpace: 3}); !b.status().Brokers[2].Unmeasured {
		t.Errorf("the status does not say why: %+v", b.status())
	}
}

func TestRepairGivesUpFullTarget(t *testing.T) {
	b := withLostBroker(t, nil)
	b.stalled = true
	b.run(20 * time.Minute)
	b.sickness = map[int32]*Sickness{3: {Full: [][16]byte{b.m.Broker(3).LogDirs[0]}}}
	if b.run(time.Minute); len(b.started) == 0 || b.status().Replicas[3] != 0 {
		t.Errorf("after %d moves: %v", len(b.started), b.status().Replicas)
	}
}

// The broker registers, but never enters service.
func TestCrashLoopIsNoOutage(t *testing.T) {
	b := withLostBroker(t, nil)
	b.down[5] = true
	for range 12 {
		b.handle(registration(5, byte(b.offset)))
		b.run(2 * time.Minute)
	}
	b.wantRepairs(3, WaitingRepairs{})
}

// Retention has shrunk the partitions since the last report of the lost broker.
func TestRepairIgnoresSizesOfLostBroker(t *testing.T) {
	b := withLostBroker(t, &DiskUsage{Capacity: 100 << 30, Used: 75 << 30})
	b.usage[4], b.down[4] = b.usage[1], false
	b.run(time.Minute)
	b.down[4] = true
	b.run(20 * time.Minute)
	b.wantRepairs(0, WaitingRepairs{DiskSpace: 3})
	delete(b.usage, 1)
	b.run(3 * time.Minute)
	b.wantRepairs(3, WaitingRepairs{})
}

// A rolling restart changes the racks while a repair is impossible.
func TestOverdueRepairDoesNotHurryOtherMoves(t *testing.T) {
	b := newBalancing(t, "repair", 4)
	b.create(assigned("wide", []int32{1, 2, 3, 4}),
		kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 12, ReplicationFactor: 2})
	b.down[4] = true
	b.run(25 * time.Minute)
	b.started, b.racks = nil, map[int32]string{1: "a", 2: "b"}
	for _, id := range []int32{1, 2} {
		b.down[id] = true
		b.run(30 * time.Second)
		b.start(id)
		b.run(2 * time.Minute)
	}
	if b.wantRepairs(0, WaitingRepairs{NoBroker: 1}); b.status().Waiting == "" {
		t.Error("the status does not say why moves wait")
	}
	if b.run(5 * time.Minute); len(b.started) == 0 {
		t.Error("no move has started after the wait")
	}
}
