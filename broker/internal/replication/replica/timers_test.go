package replica

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

func TestFlushMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1)
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.set("t", "flush.messages", "1")
		gate := make(chan error)
		b.stores[0].syncGate = gate
		w := newWaiter()
		b.m.Watch(id, 0, partition.ReadUncommitted, w)
		first := b.append(id, 1, batch(1, 1))
		second := b.append(id, -1, batch(1, 1))
		if none := b.append(id, 0, batch(1, 1)); none.Ack != nil {
			t.Fatal("a request with acks=0 waits for the sync")
		}
		synctest.Wait()
		if first.Ack == nil || second.Ack == nil || done(first.Ack) || w.count() > 0 {
			t.Fatal("records were acknowledged or readable before the sync")
		}
		gate <- nil // one sync for all appends so far
		synctest.Wait()
		if !done(first.Ack) || !done(second.Ack) || first.Ack.Code() != protocol.None {
			t.Fatal("records were not acknowledged after the sync")
		}
		if w.count() == 0 || b.read(id, 0).HighWatermark != 3 {
			t.Fatal("records were not readable after the sync")
		}
		third := b.append(id, 1, batch(1, 1))
		gate <- errors.New("I/O error")
		synctest.Wait()
		if !done(third.Ack) {
			t.Fatal("a failed sync leaves the producer waiting")
		}
		wantCode(t, "failed sync", third.Ack.Code(), protocol.KafkaStorageError)
		close(gate)
		b.close()
	})
}

// A log also syncs in the background, when it seals a segment. That can happen between any two readings of its state.
func TestFlushMessagesWhileTheLogSyncsItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1)
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.set("t", "flush.messages", "1")
		b.append(id, 1, batch(1, 1))
		synctest.Wait()
		l := b.m.replicas.get(id).log.(*memLog)
		for calls := range int32(30) {
			l.sealsIn.Store(1 + calls)
			l.afterSync = func() { b.append(id, 1, batch(1, 1)) }
			b.append(id, 1, batch(1, 1))
			synctest.Wait()
			if got := b.read(id, 0).HighWatermark; got != l.End() {
				t.Errorf("after a sync at reading %d, the high watermark is %d, want %d", 1+calls, got, l.End())
			}
		}
		b.close()
	})
}

func TestFlushMs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1)
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.set("t", "flush.ms", "1000")
		b.ok(id, 1)
		time.Sleep(500 * time.Millisecond)
		b.ok(id, 1)
		l := b.m.replicas.get(id).log
		time.Sleep(499 * time.Millisecond)
		if l.Synced() != 0 {
			t.Fatal("synced too early")
		}
		time.Sleep(2 * time.Millisecond)
		synctest.Wait()
		if l.Synced() != 2 {
			t.Fatalf("synced up to offset %d, want 2", l.Synced())
		}
		b.ok(id, 1)
		time.Sleep(1001 * time.Millisecond)
		synctest.Wait()
		if l.Synced() != 3 {
			t.Fatalf("synced up to offset %d, want 3", l.Synced())
		}
		b.set("t", "flush.ms", "86400000")
		b.ok(id, 1)
		b.set("t", "flush.ms", "1000")
		time.Sleep(1001 * time.Millisecond)
		synctest.Wait()
		if l.Synced() != 4 {
			t.Fatalf("after a lower flush.ms: synced up to offset %d, want 4", l.Synced())
		}
		b.close()
	})
}

func TestRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1, "log.retention.check.interval.ms=60000")
		byTime := partition.ID{Topic: b.topic("time", one, 0)}
		bySize := partition.ID{Topic: b.topic("size", one, 0)}
		compact := partition.ID{Topic: b.topic("compact", one, 0)}
		b.set("time", "retention.ms", "100000")
		b.set("size", "retention.bytes", "150")
		b.set("compact", "cleanup.policy", "compact")
		b.set("compact", "retention.ms", "1")
		for range 3 {
			for _, id := range []partition.ID{byTime, bySize, compact} {
				b.ok(id, 1)
			}
			time.Sleep(50 * time.Second)
		}
		// 150 s have passed. After another minute, two records are older than retention.ms.
		starts := func() [3]int64 {
			var s [3]int64
			for i, id := range []partition.ID{byTime, bySize, compact} {
				s[i] = b.m.ListOffset(id, -2, 0, -1, true).Offset
			}
			return s
		}
		time.Sleep(time.Minute)
		if got := starts(); got != [3]int64{2, 1, 0} {
			t.Fatalf("log start offsets are %v, want 2, 1, 0", got)
		}
		wantCode(t, "read below the log start", b.read(byTime, 0).Code, protocol.OffsetOutOfRange)
		// Retention deletes all old records, even if nothing is appended any more.
		time.Sleep(3 * time.Minute)
		if got := starts(); got != [3]int64{3, 1, 0} {
			t.Fatalf("log start offsets are %v, want 3, 1, 0", got)
		}
		// A changed configuration applies to the next round.
		b.set("size", "retention.ms", "1")
		time.Sleep(2 * time.Minute)
		if got := starts(); got != [3]int64{3, 3, 0} {
			t.Fatalf("log start offsets are %v, want 3, 3, 0", got)
		}
		b.close()
	})
}

// Retention by time deletes nothing from a partition that begins with fixtures, and goes on in
// other partitions. Retention by size applies to both.
func TestRetentionKeepsInitialRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1, "log.retention.check.interval.ms=60000", "log.retention.ms=1000")
		fixtures := partition.ID{Topic: b.topic("fixtures", one, 0)}
		other := partition.ID{Topic: b.topic("other", one, 0)}
		b.m.KeepInitialRecords(map[partition.ID]int64{fixtures: 1})
		for range 2 {
			b.ok(fixtures, 1)
			b.ok(other, 1)
		}
		start := func(id partition.ID) int64 { return b.m.ListOffset(id, -2, 0, -1, true).Offset }
		time.Sleep(3 * time.Minute)
		if first, second := start(fixtures), start(other); first != 0 || second != 2 {
			t.Errorf("the logs begin at %d and %d, want 0 and 2", first, second)
		}
		b.set("fixtures", "retention.bytes", "0")
		time.Sleep(3 * time.Minute)
		if first := start(fixtures); first != 2 {
			t.Errorf("after retention by size, the log begins at %d, want 2", first)
		}
		b.m.KeepInitialRecords(nil) // a reset without fixtures
		b.close()
	})
}

// Retention keeps what the followers lack, and deletes it at the next round after they have it.
func TestRetentionAfterFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1, "log.retention.check.interval.ms=60000")
		id := partition.ID{Topic: b.topic("t", []int32{1, 2}, 0)}
		b.set("t", "retention.ms", "-1")
		b.set("t", "retention.bytes", "150")
		for range 3 {
			b.ok(id, 1)
		}
		start := func() int64 { return b.m.ListOffset(id, -2, 0, -1, true).Offset }
		time.Sleep(2 * time.Minute)
		if got := start(); got != 0 {
			t.Fatalf("the log starts at offset %d although the follower has no record", got)
		}
		for _, offset := range []int64{0, 3} {
			var r partition.ReadResult
			b.m.Read(id, &partition.ReadRequest{Offset: offset, MaxBytes: 1 << 20, Isolation: partition.ReadToEnd, OnlyLeader: true,
				LeaderEpoch: 0, LastFetchedEpoch: -1, ReplicaID: 2, ReplicaEpoch: b.img.Broker(2).Epoch}, &r)
			r.Records.Release()
		}
		time.Sleep(2 * time.Minute)
		if got := start(); got != 1 {
			t.Fatalf("the log starts at offset %d after the follower has all records, want 1", got)
		}
		b.close()
	})
}

// TestRetentionOfFull checks that retention also runs in a directory that is offline because it is
// full. Only retention can free space there.
func TestRetentionOfFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1, "log.retention.ms=1000")
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.ok(id, 1)
		b.stores[0].options.OnOffline("/d0", errors.New("no space"))
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		for _, l := range b.stores[0].logs {
			if l.Start() != 1 {
				t.Fatal("retention deleted nothing in a full directory")
			}
		}
		b.stores[0].options.OnOnline("/d0")
		if base := b.ok(id, 1); base != 1 {
			t.Fatalf("append got offset %d, want 1", base)
		}
		b.close()
	})
}

// TestRetentionOfUnused checks that retention slowly reaches logs that have not been used since the
// start.
func TestRetentionOfUnused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1, "log.retention.ms=1000")
		id := b.topic("t", one, make([]int, 50)...)
		for n := range int32(50) {
			b.ok(partition.ID{Topic: id, Partition: n}, 1)
		}
		b.close()
		b.stores[0].opened.Store(0)
		time.Sleep(time.Minute)
		b.open()
		synctest.Wait()
		if b.stores[0].opened.Load() != 0 {
			t.Fatal("the start opened logs")
		}
		time.Sleep(visitFirst + 10*visitEvery)
		synctest.Wait()
		if n := b.stores[0].opened.Load(); n == 0 || n > 12 {
			t.Fatalf("%d logs opened", n)
		}
		time.Sleep(50 * visitEvery)
		synctest.Wait()
		for _, l := range b.stores[0].logs {
			if l.Start() != 1 {
				t.Fatal("retention did not delete old data")
			}
		}
		b.close()
	})
}

func TestRetentionLogsWhatItDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		b := newBed(t, 1, "log.retention.ms=1000")
		b.close()
		b.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		b.open()
		b.ok(partition.ID{Topic: b.topic("old", one, 0)}, 3)
		time.Sleep(time.Hour) // virtual time: several retention checks, of which only the first deletes
		b.close()
		const want = "from=0 to=3 retention_ms=1000"
		if strings.Count(log.String(), `"retention deleted records" partition=old-0`) != 1 || !strings.Contains(log.String(), want) {
			t.Errorf("the log has %q, want one line with %q", &log, want)
		}
	})
}
