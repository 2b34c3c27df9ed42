package replica

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// movers is a bed in a bubble of virtual time. It records the directories that the Manager reports
// to the controller.
type movers struct {
	*bed
	told chan placement
}

type placement struct {
	id  partition.ID
	dir protocol.UUID
}

func inMovers(t *testing.T, dirs int, test func(x *movers), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		x := &movers{bed: newBed(t, dirs, settings...), told: make(chan placement, 1000)}
		x.close()
		x.cfg.OnPlaced = func(id partition.ID, dir protocol.UUID) { x.told <- placement{id, dir} }
		x.m = nil
		x.open()
		defer x.close()
		test(x)
	})
}

// idle lets virtual time pass without any response from the controller.
func idle(d time.Duration) { <-time.After(d) }

// pass lets virtual time pass while the controller accepts all reported directories.
func (x *movers) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		idle(10 * time.Millisecond)
		synctest.Wait()
		x.agree()
	}
}

func (x *movers) agree() {
	for {
		select {
		case p := <-x.told:
			old := x.img.Partition(p.id.Topic, p.id.Partition)
			if old == nil {
				continue
			}
			dirs := slices.Clone(old.Directories)
			dirs[slices.Index(old.Replicas, 1)] = p.dir
			x.change(&controller.PartitionChangeRecord{TopicID: p.id.Topic, PartitionID: p.id.Partition, Leader: controller.NoLeaderChange,
				LeaderRecoveryState: -1, Directories: dirs})
		default:
			return
		}
	}
}

// logs lists the logs in each directory, without their topic ids.
func (x *movers) logs() string {
	var out []string
	for i, s := range x.stores {
		names, _ := s.Names()
		slices.Sort(names)
		for _, n := range names {
			out = append(out, fmt.Sprint(i, ":", n[:3], n[26:]))
		}
	}
	return fmt.Sprint(out)
}

// all returns all batches of a log.
func (x *movers) all(id partition.ID) []byte {
	x.t.Helper()
	var d record.Data
	var err error
	code, _ := x.m.withReplica(id, func(r *replica) { err = r.log.Read(&d, r.log.Start(), r.log.End(), 1<<20, true) })
	wantCode(x.t, "read the log", code, protocol.None)
	if err != nil {
		x.t.Fatal(err)
	}
	b, err := ReadAll(&d, new([]byte))
	if err != nil {
		x.t.Fatal(err)
	}
	return bytes.Clone(b)
}

func (x *movers) wantLogs(want string) {
	x.t.Helper()
	if got := x.logs(); got != want {
		x.t.Errorf("logs %s, want %s", got, want)
	}
}

// TestMoveLog moves a log while records are appended. The log must keep all its records, and Dirs
// must describe the progress.
func TestMoveLog(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		for range 100 {
			x.ok(id, 10)
		}
		x.m.DeleteRecords(id, 15)
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		wantCode(t, "the same move again", x.m.MoveLog(id, "/d1/"), protocol.None)
		idle(time.Second) // the controller has not accepted the new directory
		x.ok(id, 10)
		idle(time.Second)
		dirs := x.m.Dirs(true)
		if l := dirs[1].Logs; len(l) != 1 || !l[0].Future || l[0].OffsetLag != 0 || len(dirs[0].Logs) != 1 || dirs[0].Logs[0].Future {
			t.Errorf("wrong directories when the copy is complete: %+v", dirs)
		}
		before := x.all(id)
		x.agree()
		idle(time.Second)
		x.wantLogs("[1:t-0]")
		if !bytes.Equal(before, x.all(id)) {
			t.Error("the move changed the records")
		}
		dirs = x.m.Dirs(true)
		if l := dirs[1].Logs; len(l) != 1 || l[0].Future || len(dirs[0].Logs) != 0 {
			t.Errorf("wrong directories after the move: %+v", dirs)
		}
		if at := x.ok(id, 1); at != 1010 {
			t.Errorf("next append after the move got offset %d, want 1010", at)
		}
		x.close()
		x.open()
		if res := x.read(id, 0); res.Code != protocol.OffsetOutOfRange {
			t.Errorf("deleted records are back: %+v", res)
		}
		if at := x.ok(id, 1); at != 1011 {
			t.Errorf("next append after a restart got offset %d, want 1011", at)
		}
	})
}

func TestMoveLogCodes(t *testing.T) {
	inMovers(t, 3, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		other := partition.ID{Topic: x.topic("o", []int32{2, 3}, -1)}
		for _, c := range []struct {
			id   partition.ID
			path string
			want protocol.Code
		}{
			{id, "/nowhere", protocol.LogDirNotFound},
			{id, "/d0", protocol.None},
			{other, "/d2", protocol.ReplicaNotAvailable},
			{partition.ID{Partition: 3}, "/d1", protocol.UnknownTopicOrPartition},
		} {
			wantCode(t, c.path, x.m.MoveLog(c.id, c.path), c.want)
		}
		x.ok(id, 1)
		// The requested directory is used when the partition is assigned to this broker.
		x.change(&controller.PartitionChangeRecord{TopicID: other.Topic, Leader: 1, LeaderRecoveryState: -1, Replicas: []int32{1}, ISR: []int32{1},
			Directories: []protocol.UUID{controller.DirUnassigned}})
		x.ok(other, 1)
		x.wantLogs("[0:t-0 2:o-0]")
		// Deleting the topic forgets the requested directory.
		gone := partition.ID{Topic: x.topic("g", []int32{2, 3}, -1)}
		wantCode(t, "not on this broker yet", x.m.MoveLog(gone, "/d2"), protocol.ReplicaNotAvailable)
		x.change(&controller.RemoveTopicRecord{TopicID: gone.Topic})
		if d := x.m.moves.dirOfLog(logName("g", gone), true); d != nil {
			t.Errorf("the directory %s is still remembered", d.Path)
		}
		x.stores[1].options.OnOffline("/d1", fmt.Errorf("broken"))
		wantCode(t, "offline", x.m.MoveLog(id, "/d1"), protocol.KafkaStorageError)
		wantCode(t, "another directory is offline", x.m.MoveLog(id, "/d2"), protocol.KafkaStorageError)
	})
}

// TestMoveChanges checks that a move to another directory, or back, cancels the current move.
func TestMoveChanges(t *testing.T) {
	inMovers(t, 3, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		x.ok(id, 10)
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		idle(time.Second)
		x.wantLogs("[0:t-0 1:t-0-future]")
		wantCode(t, "back", x.m.MoveLog(id, "/d0"), protocol.None)
		x.pass(time.Second)
		x.wantLogs("[0:t-0]")
		if got := x.img.Partition(id.Topic, 0).Directories[0]; got != dirID(0) {
			t.Errorf("the metadata has the log in %v", got)
		}
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		wantCode(t, "move on", x.m.MoveLog(id, "/d2"), protocol.None)
		x.pass(time.Second)
		x.wantLogs("[2:t-0]")
		if at := x.ok(id, 1); at != 10 {
			t.Errorf("next append after the move got offset %d, want 10", at)
		}
		wantCode(t, "and back", x.m.MoveLog(id, "/d1"), protocol.None)
		x.change(&controller.RemoveTopicRecord{TopicID: id.Topic})
		x.pass(time.Second)
		x.wantLogs("[]")
	})
}

// TestMoveToLostDirectory checks that the metadata has the replica in its old directory after the
// new one has failed.
func TestMoveToLostDirectory(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		x.ok(id, 10)
		x.stores[1].stuck = true
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		x.pass(time.Second)
		if got := x.img.Partition(id.Topic, 0).Directories[0]; got != dirID(1) {
			t.Errorf("the metadata has the log in %v during the move", got)
		}
		x.stores[1].options.OnOffline("/d1", fmt.Errorf("broken"))
		x.pass(time.Second)
		if got := x.img.Partition(id.Topic, 0).Directories[0]; got != dirID(0) {
			t.Errorf("the metadata has the log in %v after the failure", got)
		}
		if at := x.ok(id, 1); at != 10 {
			t.Errorf("next append after the failure got offset %d, want 10", at)
		}
	})
}

// TestMoveBackAfterFailure moves a log to a directory that cannot open the copy at first. The old
// log must neither be deleted then, nor be taken for the current one when the log moves back.
func TestMoveBackAfterFailure(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		x.ok(id, 10)
		x.stores[1].faulty = true
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		x.pass(time.Second)
		x.wantLogs("[0:t-0 1:t-0]")
		x.pass(time.Minute) // the broker tries a broken log again after a while
		x.ok(id, 10)
		before := x.all(id)
		wantCode(t, "move back", x.m.MoveLog(id, "/d0"), protocol.None)
		x.pass(time.Second)
		x.wantLogs("[0:t-0]")
		x.close()
		x.open()
		if !bytes.Equal(before, x.all(id)) {
			t.Error("records are lost")
		}
	})
}

// TestMoveSurvives restarts the broker at each stage of a move. The move must continue without
// losing a record.
func TestMoveSurvives(t *testing.T) {
	points := map[string]func(x *movers){
		"copying": func(x *movers) {},
		"told":    func(x *movers) { idle(time.Second) },
		"agreed": func(x *movers) {
			idle(time.Second)
			// The copy does not have these records.
			x.ok(partition.ID{Topic: x.img.Topic("t").ID}, 5)
			x.m.moves.limit.rate.Store(0)
			x.m.moves.limit.countBytes(x.m.nowMs(), 1)
			x.agree()
		},
		"arrived": func(x *movers) { x.stores[0].keep = true; x.pass(time.Second) },
	}
	for name, at := range points {
		t.Run(name, func(t *testing.T) {
			inMovers(t, 2, func(x *movers) {
				id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
				x.ok(id, 10)
				wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
				at(x)
				before := x.all(id)
				x.close()
				for len(x.told) > 0 {
					<-x.told // the stopped broker did not send these
				}
				x.stores[0].keep = false
				x.open()
				if !bytes.Equal(x.all(id), before) {
					t.Error("the restart changed the records")
				}
				x.pass(3 * time.Second)
				x.wantLogs("[1:t-0]")
				if !bytes.Equal(x.all(id), before) {
					t.Error("the move changed the records")
				}
			})
		})
	}
}

// TestMoveIsThrottled checks that a move obeys replica.alter.log.dirs.io.max.bytes.per.second.
func TestMoveIsThrottled(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		for range 100 {
			x.ok(id, 20)
		}
		rate, size := "2000", len(x.all(id))
		x.change(&controller.ConfigRecord{ResourceType: controller.BrokerConfig, ResourceName: "1", Name: "replica.alter.log.dirs.io.max.bytes.per.second", Value: &rate})
		began := time.Now()
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		idle(time.Second)
		if l := x.m.Dirs(true)[1].Logs; len(l) != 1 || !l[0].Future || l[0].OffsetLag < 1000 || l[0].OffsetLag >= 2000 {
			t.Errorf("wrong logs during the move: %+v", l)
		}
		for x.logs() != "[1:t-0]" {
			x.pass(100 * time.Millisecond)
			if time.Since(began) > time.Hour {
				t.Fatalf("the move takes more than an hour: %s", x.logs())
			}
		}
		want := time.Duration(size) * time.Second / 2000
		if got := time.Since(began); got < want*8/10 || got > want*12/10+time.Second {
			t.Errorf("moving %d bytes took %v, want about %v", size, got, want)
		}
	}, "replica.fetch.max.bytes=1000")
}

// TestMoveIsCut checks that a truncation of the log truncates the copy too, even if the log then
// gets other records at the same offsets in the same epoch.
func TestMoveIsCut(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{2, 1}, 0)}
		step := func(f func(r *replica, e *partition.Effects) error) {
			t.Helper()
			var err error
			code, _ := x.m.changeReplica(id, func(r *replica, e *partition.Effects) { err = f(r, e) })
			wantCode(t, "change", code, protocol.None)
			if err != nil {
				t.Fatal(err)
			}
		}
		fetched := func(from, to int64, ms int64) {
			t.Helper()
			for at := from; at < to; at++ {
				recs := batch(1, ms)
				record.Batch(recs).SetBaseOffset(at)
				record.Batch(recs).SetLeaderEpoch(0)
				set, err := record.Check(recs)
				if err != nil {
					t.Fatal(err)
				}
				step(func(r *replica, e *partition.Effects) error {
					code, err := r.p.AppendAsFollower(&partition.Fetched{Records: recs, Offset: at}, set, e)
					wantCode(t, "append", code, protocol.None)
					return err
				})
			}
		}
		fetched(0, 10, 1)
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		idle(time.Second)
		step(func(r *replica, e *partition.Effects) error { return r.p.TruncateTo(5, e) })
		fetched(5, 12, 2)
		before := x.all(id)
		x.pass(time.Second)
		x.wantLogs("[1:t-0]")
		if !bytes.Equal(before, x.all(id)) {
			t.Error("the move changed the records")
		}
	})
}

// TestResetDuringMove resets a topic while its log moves. Each step of a move locks the move and
// then the partition, so the reset must not wait for the move while it has locked the partition.
func TestResetDuringMove(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		x.ok(id, 10)
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		idle(time.Second) // the controller has not accepted the new directory
		synctest.Wait()
		r, v := x.m.replicas.get(id), x.m.moves.find(logName("t", id))
		v.mu.Lock()
		done := make(chan struct{})
		go func() {
			defer close(done)
			x.change(&controller.RemoveTopicRecord{TopicID: id.Topic}, &controller.TopicRecord{Name: "t", TopicID: id.Topic},
				&controller.PartitionRecord{TopicID: id.Topic, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []protocol.UUID{dirID(0)}})
		}()
		for stacks := make([]byte, 1<<20); !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("(*moves).forgetLog(")); {
			runtime.Gosched()
		}
		if !r.mu.TryLock() {
			t.Error("the partition is locked while the reset waits for the move")
		} else {
			r.mu.Unlock()
		}
		v.mu.Unlock()
		<-done
		if at := x.ok(id, 1); at != 0 {
			t.Errorf("the first record after the reset has offset %d, want 0", at)
		}
		x.pass(time.Second)
		x.wantLogs("[0:t-0]")
	})
}

// TestLookupDuringMove checks that a lookup by time finds its record if a move removes the log
// meanwhile.
func TestLookupDuringMove(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", []int32{1}, 0)}
		for _, ms := range []int64{0, maxTimestamp} {
			x.ok(id, 10)
			from := slices.IndexFunc(x.stores, func(s *memStore) bool { return s.logs[logName("t", id)] != nil })
			old := x.stores[from].logs[logName("t", id)]
			old.onLookup = func() {
				wantCode(t, "move", x.m.MoveLog(id, x.cfg.Dirs[1-from].Path), protocol.None)
				x.pass(time.Second)
				x.wantLogs(fmt.Sprintf("[%d:t-0]", 1-from))
				if err := old.Reset(0); err != nil { // a removed log has no records
					t.Error(err)
				}
			}
			if got := x.m.ListOffset(id, ms, 0, -1, true); got.Code != protocol.None || got.Offset < 0 {
				t.Errorf("timestamp %d: got %+v", ms, got)
			}
		}
	})
}
