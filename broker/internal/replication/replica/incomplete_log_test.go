package replica

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
	"weir/wal"
)

// stoppedReplica is broker 1 after it has stopped with ten batches of a partition, which then has
// no leader and counts on it.
type stoppedReplica struct {
	*bed
	id           partition.ID
	dir, segment string
	batchSize    int64
}

func newStoppedReplica(t *testing.T) *stoppedReplica {
	b := &stoppedReplica{bed: newWALBed(t, t.TempDir())}
	b.id = partition.ID{Topic: b.topic("t", []int32{1, 2}, 0)}
	b.lead(1, []int32{1}, nil)
	for seq := range int32(10) {
		wantCode(t, "append", b.append(b.id, 1, sequenced(7, seq, 1, 100)).Code, protocol.None)
	}
	b.lead(-1, nil, []int32{1})
	b.change(&controller.BrokerRegistrationChangeRecord{BrokerID: 1, BrokerEpoch: b.img.Broker(1).Epoch, Fenced: 1})
	b.close()
	b.dir = filepath.Join(b.cfg.Dirs[0].Path, logName("t", b.id))
	b.segment = filepath.Join(b.dir, "wal", "00000000000000000001")
	info, err := os.Stat(b.segment)
	b.must(err)
	b.batchSize = info.Size() / 10
	return b
}

func (b *stoppedReplica) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *stoppedReplica) lead(leader int32, isr, elr []int32) {
	b.change(&controller.PartitionChangeRecord{TopicID: b.id.Topic, Leader: leader, LeaderRecoveryState: -1,
		ISR: append([]int32{}, isr...), ELR: append([]int32{}, elr...)})
}

func (b *stoppedReplica) zeroBatch(n int64) {
	data, err := os.ReadFile(b.segment)
	b.must(err)
	clear(data[n*b.batchSize:][:b.batchSize])
	b.must(os.WriteFile(b.segment, data, 0o644))
}

func (b *stoppedReplica) wantIncomplete(when string, want bool) {
	b.t.Helper()
	if got := b.m.Incomplete(b.t.Context()); (len(got) == 1) != want {
		b.t.Errorf("%s: incomplete replicas %v, want one: %v", when, got, want)
	}
}

// kill continues with a copy of the files as they are now.
func (b *stoppedReplica) kill() {
	next := b.t.TempDir()
	copyTree(b.t.(*testing.T), b.cfg.Dirs[0].Path, next)
	b.close()
	b.cfg.Dirs[0].Path = next
	b.open()
}

func (b *stoppedReplica) end() (end int64) {
	useReplica(b.t, b.m, b.id, func(r *replica) { end = r.log.End() })
	return end
}

func TestIncompleteLogs(t *testing.T) {
	for _, test := range []struct {
		name            string
		harm            func(*stoppedReplica)
		intact, damaged int64
	}{
		{"missing directory", func(b *stoppedReplica) { b.must(os.RemoveAll(b.dir)) }, 0, 10},
		{"missing segment", func(b *stoppedReplica) { b.must(os.Remove(b.segment)) }, 0, 10},
		{"truncated segment", func(b *stoppedReplica) { b.must(os.Truncate(b.segment, 6*b.batchSize+5)) }, 6, 4},
		{"zeroed batch", func(b *stoppedReplica) { b.zeroBatch(3) }, 10, 1},
		{"cut tail", func(b *stoppedReplica) {
			b.must(os.Remove(filepath.Join(b.cfg.Dirs[0].Path, "wal-checkpoint")))
			b.zeroBatch(8)
		}, 8, 0},
		{"below the high watermark", func(b *stoppedReplica) {
			b.open()
			useReplica(b.t, b.m, b.id, func(r *replica) { b.must(r.log.TruncateTo(4)) })
			b.close()
		}, 4, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := newStoppedReplica(t)
			test.harm(b)
			b.open()
			defer b.close()
			b.wantIncomplete("after the start", true)
			got := b.m.Lengths(t.Context(), []controller.PartitionID{controller.PartitionID(b.id)})
			if len(got) != 1 || got[0].End != test.intact || got[0].Damaged != test.damaged {
				t.Errorf("lengths %+v, want the end %d and %d damaged offsets", got, test.intact, test.damaged)
			}
			b.m.checkpoint()
			b.kill()
			b.wantIncomplete("after a kill", true)

			b.lead(2, []int32{2}, []int32{1})
			if end := b.end(); end != test.intact {
				t.Errorf("the follower fetches from %d, want %d", end, test.intact)
			}
			b.kill()
			b.wantIncomplete("after a kill as a follower", true)

			b.lead(2, []int32{2}, nil)
			b.lead(-1, nil, []int32{1, 2})
			b.close()
			b.open()
			b.wantIncomplete("after it has been in sync again", test.name == "zeroed batch")
		})
	}
}

// TestMissingUnsyncedLog removes the directory of a log that was never synced, so that only its
// high watermark shows the loss.
func TestMissingUnsyncedLog(t *testing.T) {
	b := &stoppedReplica{bed: newWALBed(t, t.TempDir())}
	defer b.close()
	b.id = partition.ID{Topic: b.topic("t", []int32{1, 2}, 0)}
	b.lead(1, []int32{1}, nil)
	b.ok(b.id, 3)
	b.m.noteHints()
	b.m.checkpoint()
	b.lead(-1, nil, []int32{1})
	next := t.TempDir()
	copyTree(t, b.cfg.Dirs[0].Path, next)
	b.must(os.RemoveAll(filepath.Join(next, logName("t", b.id)))) // Windows cannot remove the open original
	b.must(b.m.Close())
	b.cfg.Dirs[0].Path = next
	b.open()
	b.wantIncomplete("after the start", true)
	b.m.noteHints()
	b.m.checkpoint()
	b.kill()
	b.wantIncomplete("after a kill", true)
}

func TestIntactLogIsComplete(t *testing.T) {
	b := newStoppedReplica(t)
	b.open()
	defer b.close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if got := b.m.Incomplete(ended); len(got) != 1 {
		t.Errorf("without time to load the log: incomplete replicas %v", got)
	}
	b.wantIncomplete("after a clean stop", false)
	b.kill()
	b.wantIncomplete("after a kill", false)
}

// The start does not wait for logs whose state decides no election.
func TestIncompleteLoadsOnlyElectableLogs(t *testing.T) {
	b := newStoppedReplica(t)
	b.open()
	defer b.close()
	b.lead(2, []int32{2}, nil)
	single := partition.ID{Topic: b.topic("single", one, 0)}
	b.wantIncomplete("out of sync", false)
	if b.m.replicas.get(b.id) != nil || b.m.replicas.get(single) != nil {
		t.Error("a log was loaded")
	}
}

func TestLeaderContinuesAfterDamage(t *testing.T) {
	for _, lost := range []int64{3, 9} {
		b := newStoppedReplica(t)
		b.zeroBatch(lost)
		b.open()
		b.lead(1, []int32{1}, nil)
		if res := b.append(b.id, 1, sequenced(7, 10, 1, 100)); res.Code != protocol.None || res.BaseOffset != 10 {
			t.Errorf("batch %d is lost: append: %+v", lost, res)
		}
		res := b.read(b.id, lost+1)
		if res.Code != protocol.None || res.Records.Size == 0 {
			t.Errorf("batch %d is lost: read after it: %+v", lost, res)
		}
		res.Records.Release()
		b.close()
	}
}

// The log is loaded intact. A truncation then removes its snapshot, and rebuilds the state across damage.
func TestProducersWaitAfterTruncationAcrossDamage(t *testing.T) {
	b := newStoppedReplica(t)
	b.cfg.AskReplica = func(context.Context, int32, *partition.RepairRequest) (*partition.RepairOffer, error) {
		return nil, errors.New("unreachable")
	}
	b.open()
	defer b.close()
	b.wantIncomplete("after the start", false)
	b.lead(2, []int32{1, 2}, nil)
	b.zeroBatch(3)
	code, _ := b.m.changeReplica(b.id, func(r *replica, e *partition.Effects) {
		_ = r.log.(*wal.Log).Verify(3) // its error is the damage
		b.must(r.p.TruncateTo(8, e))
	})
	wantCode(t, "truncation", code, protocol.None)
	b.lead(1, []int32{1}, nil)
	wantCode(t, "a producer that may be forgotten", b.append(b.id, 1, sequenced(8, 5, 1, 100)).Code,
		protocol.NotLeaderOrFollower)
}

// Only a starting broker reports incomplete replicas, so this one could be elected without its end.
func TestEligibleReplicaInServiceKeepsDamagedEnd(t *testing.T) {
	for name, fencings := range map[string][]int8{"unfenced": {-1}, "fenced again": {-1, 1}} {
		t.Run(name, func(t *testing.T) {
			b := newStoppedReplica(t)
			b.zeroBatch(9)
			b.open()
			defer b.close()
			for _, fenced := range fencings {
				b.change(&controller.BrokerRegistrationChangeRecord{
					BrokerID: 1, BrokerEpoch: b.img.Broker(1).Epoch, Fenced: fenced,
				})
			}
			b.lead(2, []int32{2}, []int32{1})
			if end := b.end(); end != 10 {
				t.Errorf("the log ends at %d, want 10", end)
			}
		})
	}
}

// The leader may have added the replica to the ISR before this broker's metadata shows it.
func TestReloadedReplicaKeepsDamagedEnd(t *testing.T) {
	b := newStoppedReplica(t)
	b.open()
	defer b.close()
	b.lead(2, []int32{2}, nil)
	useReplica(t, b.m, b.id, func(r *replica) {
		b.zeroBatch(9)
		_ = r.log.(*wal.Log).Verify(9) // its error is the damage
		r.unload(new(partition.Effects))
	})
	if end := b.end(); end != 10 {
		t.Errorf("the log ends at %d, want 10", end)
	}
}

// A former leader is eligible, and its unreplicated end is damaged. No source can repair that end, and
// the ISR cannot reach its minimum without this replica.
func TestEligibleReplicaWithDivergedDamageRejoins(t *testing.T) {
	inRing(t, func(x *ring) {
		x.stop(1)
		x.fence(1)
		x.nodes[1].dir = x.t.TempDir()
		x.start(1)
		m, id := x.nodes[1].m, x.topic("t", 1, 2)
		_, code := x.produce(1, id, 3)
		wantCode(x.t, "replicated", code, protocol.None)
		x.isolate(1)
		_, code = x.produce(1, id, 3)
		wantCode(x.t, "unreplicated", code, protocol.RequestTimedOut)
		x.fence(1)
		useReplica(x.t, m, id, func(r *replica) {
			segment := filepath.Join(x.nodes[1].dir, r.name, "wal", "00000000000000000001")
			syncErr := r.log.Sync(6)
			data, err := os.ReadFile(segment)
			clear(data[len(data)/2:])
			if err := errors.Join(syncErr, err, os.WriteFile(segment, data, 0o644)); err != nil {
				x.t.Fatal(err)
			}
			_ = r.log.(*wal.Log).Verify(3) // its error is the damage
			r.unload(new(partition.Effects))
		})
		if blocked := m.Blocked(); len(blocked) > 0 {
			x.t.Errorf("blocked before the first fetch: %v", blocked)
		}
		x.heal(1)
		x.pass(time.Minute)
		if _, end := x.end(1, id); end != 6 || !x.state(id).CountsAsComplete(1) {
			x.t.Fatalf("before the report: the log ends at %d in %+v, want an eligible replica with 6", end, x.state(id))
		}
		x.until("the replica is blocked", func() bool { return len(m.Blocked()) > 0 })
		sickness := controller.Sickness{Damaged: m.Damaged(), Blocked: m.Blocked()}
		x.mu.Lock()
		x.beat(1, sickness.AddTo)
		x.mu.Unlock()
		x.until("the replica rejoins", func() bool { return len(x.state(id).ISR) == 2 })
		offset, code := x.produce(2, id, 1)
		if code != protocol.None || offset != 3 || !bytes.Equal(x.log(1, id), x.log(2, id)) {
			x.t.Errorf("offset %d: %v, want offset 3 and equal logs", offset, code)
		}
	})
}

func TestCutTailRetention(t *testing.T) {
	for value, want := range map[string]time.Duration{"": 7 * 24 * time.Hour, "-1": -time.Millisecond, "0": 1} {
		var set []string
		if value != "" {
			set = []string{"log.cut.tail.retention.ms=" + value}
		}
		b := newBed(t, 1, set...)
		if got := b.stores[0].options.CutTailRetention; got != want {
			t.Errorf("%q: %v, want %v", value, got, want)
		}
		b.close()
	}
}
