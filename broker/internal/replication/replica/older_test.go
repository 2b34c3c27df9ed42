package replica

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/remotelogtest"
	"weir/broker/metrics"
	"weir/controller"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// olderBatch builds a batch of n records whose timestamps are their offsets.
func olderBatch(base int64, epoch int32, n int) record.Batch {
	b := record.Builder{BaseOffset: base, LeaderEpoch: epoch}
	for i := range int64(n) {
		b.Add(base+i, []byte("k"), []byte("older"))
	}
	return b.Bytes()
}

// newOlderBed returns a Manager whose partitions all have the same older part.
func newOlderBed(t testing.TB, part remotelog.Part, settings ...string) *bed {
	b := newBed(t, 1, settings...)
	b.close()
	b.cfg.Older = func(string, partition.ID) remotelog.Part { return part }
	b.open()
	return b
}

func noLimit() int32 { return math.MaxInt32 }

// request returns a consumer's read.
func request(offset int64) partition.ReadRequest {
	return partition.ReadRequest{Offset: offset, MaxBytes: 1 << 20, AtLeastOne: true, LeaderEpoch: -1, LastFetchedEpoch: -1,
		ReplicaID: -1, ReplicaEpoch: -1}
}

// readAny reads from the log or from the older part.
func (b *bed) readAny(ctx context.Context, id partition.ID, q partition.ReadRequest) partition.ReadResult {
	var res partition.ReadResult
	b.m.Read(id, &q, &res)
	if res.OlderTo > 0 {
		b.m.ReadOlder(ctx, []partition.OlderRead{{ID: id, Request: &q, Result: &res}}, noLimit)
		if q.SkipTo > 0 && res.Code == protocol.None && res.Records.Size == 0 {
			b.m.Read(id, &q, &res)
		}
	}
	return res
}

// consume reads the partition from an offset to its high watermark, and returns the offsets of the
// records.
func (b *bed) consume(id partition.ID, from int64) (offsets []int64) {
	b.t.Helper()
	for {
		res := b.readAny(context.Background(), id, request(from))
		wantCode(b.t, "read", res.Code, protocol.None)
		next := from
		recs, err := ReadAll(&res.Records, new([]byte))
		if err != nil {
			b.t.Fatal(err)
		}
		for len(recs) > 0 {
			var one record.Batch
			if one, recs, err = record.Next(recs); err != nil {
				b.t.Fatal(err)
			}
			next = one.NextOffset()
			err = record.Records(one, func(r *record.Record) bool {
				if r.Offset >= from {
					offsets = append(offsets, r.Offset)
				}
				return true
			})
			if err != nil {
				b.t.Fatal(err)
			}
		}
		res.Records.Release()
		if next == from {
			if from < res.HighWatermark {
				b.t.Fatalf("a consumer does not get beyond %d, and the high watermark is %d", from, res.HighWatermark)
			}
			return offsets
		}
		from = next
	}
}

func offsetRange(from, to int64) (all []int64) {
	for ; from < to; from++ {
		all = append(all, from)
	}
	return all
}

// The log continues the older part. Clients see both as one.
func TestOlderPart(t *testing.T) {
	part := &remotelogtest.Part{}
	part.Add(olderBatch(0, 3, 10), olderBatch(15, 5, 5)) // with a gap
	part.SetEnd(30)
	b := newOlderBed(t, part)
	defer b.close()
	id := partition.ID{Topic: protocol.UUID{1}}
	b.change(&controller.TopicRecord{Name: "t", TopicID: id.Topic},
		&controller.PartitionRecord{TopicID: id.Topic, Replicas: one, ISR: one, Leader: 1, LeaderEpoch: 6,
			Directories: []protocol.UUID{controller.DirUnassigned}})
	if base := b.ok(id, 5); base != 30 {
		t.Fatalf("the first record is at %d", base)
	}
	want := slices.Concat(offsetRange(0, 10), offsetRange(15, 20), offsetRange(30, 35))
	if got := b.consume(id, 0); !slices.Equal(got, want) {
		t.Errorf("a consumer got %v, want %v", got, want)
	}
	for _, c := range []struct {
		ms, offset int64
		epoch      int32
	}{
		{earliest, 0, 3},
		{earliestLocal, 30, 6},
		{latest, 35, 6},
		{latestTiered, -1, -1},
		{pendingUpload, -1, -1},
		{7, 7, 3},
		{12, 15, 5},
		{100, 30, 6},
		{math.MaxInt64, -1, -1},
	} {
		r := b.m.ListOffset(id, c.ms, partition.ReadUncommitted, -1, true)
		if r.InOlder {
			r = b.m.ListOlder(t.Context(), id, c.ms, partition.ReadUncommitted, -1, true)
		}
		if r.Code != protocol.None || r.Offset != c.offset || r.LeaderEpoch != c.epoch {
			t.Errorf("time %d: %+v, want offset %d of epoch %d", c.ms, r, c.offset, c.epoch)
		}
	}
	if end, code := b.m.EpochEnd(id, -1, 3); code != protocol.None || end != (partition.EpochEnd{Epoch: 3, End: 15}) {
		t.Errorf("epoch 3 ends at %+v (%s)", end, code)
	}
	res := b.m.DeleteRecords(id, 17)
	if res.Code != protocol.None || res.LowWatermark != 17 || part.Start() != 17 {
		t.Errorf("delete: %+v, the older part starts at %d", res, part.Start())
	}
	wantCode(t, "read below the start", b.readAny(t.Context(), id, request(16)).Code, protocol.OffsetOutOfRange)
	if got, want := b.consume(id, 17), slices.Concat(offsetRange(17, 20), offsetRange(30, 35)); !slices.Equal(got, want) {
		t.Errorf("a consumer got %v, want %v", got, want)
	}
	b.m.DeleteRecords(id, 32)
	if got := b.consume(id, 32); !slices.Equal(got, offsetRange(32, 35)) {
		t.Errorf("a consumer got %v", got)
	}
}

// Metrics and log directories have the offsets of both parts, and the size of the log only.
func TestMeasureOlderPart(t *testing.T) {
	part := &remotelogtest.Part{}
	part.Add(olderBatch(5, 0, 10))
	part.DeleteTo(5)
	b := newOlderBed(t, part)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	for n := range int64(2) {
		var s metrics.Snapshot
		b.m.Measure(&s)
		size := b.m.Dirs(true)[0].Logs[0].Size
		if r := s.Replicas[0]; r.Start != 5 || r.End != 15+n || r.High != 15+n || r.Size != size || size > 0 != (n > 0) {
			t.Errorf("after %d records in the log: %+v, and %d bytes in the directory", n, r, size)
		}
		b.ok(id, 1)
	}
}

// As in Kafka, a log in tiered storage is compared with the limit of retention elsewhere.
func TestMeasureRetention(t *testing.T) {
	b := newBed(t, 1)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	b.set("t", "retention.bytes", "1000")
	b.ok(id, 5)
	percent := func() (found, size int64) {
		var s metrics.Snapshot
		b.m.Measure(&s)
		return s.Replicas[0].RetentionPercent, s.Replicas[0].Size
	}
	if got, size := percent(); got == 0 || got != size/10 {
		t.Errorf("%d bytes are %d%% of 1000", size, got)
	}
	b.set("t", "remote.storage.enable", "true")
	if got, _ := percent(); got != 0 {
		t.Errorf("a log in tiered storage has %d%%", got)
	}
}

// Retention deletes local records only. Consumers then skip the gap.
func TestRetentionWithOlderPart(t *testing.T) {
	part := &remotelogtest.Part{}
	part.Add(olderBatch(0, 0, 10))
	b := newOlderBed(t, part)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	b.set("t", "retention.bytes", "0")
	for range 3 {
		b.ok(id, 5)
	}
	b.m.deleteAllOldSegments()
	r := b.m.ListOffset(id, earliestLocal, partition.ReadUncommitted, -1, true)
	if r.Offset <= 10 {
		t.Fatalf("the log begins at %d", r.Offset)
	}
	for _, from := range []int64{0, 10, 12} {
		want := slices.Concat(offsetRange(min(from, 10), 10), offsetRange(r.Offset, 25))
		if got := b.consume(id, from); !slices.Equal(got, want) {
			t.Errorf("a consumer got %v from %d on, want %v", got, from, want)
		}
	}
}

// uploaded is a part in tiered storage whose records have later timestamps than those of the log.
type uploaded struct{ tiered }

func (u *uploaded) NewestMs() int64 { return math.MaxInt64 }

// Retention by time deletes the first records first. So it keeps records that are not uploaded yet
// until those before them have expired, too.
func TestRetentionWaitsForUploadedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, isLater := range []bool{false, true} {
			part := &tiered{&remotelogtest.Part{}}
			part.Add(olderBatch(0, 0, 10))
			var older remotelog.Part = part
			if isLater {
				older = &uploaded{*part}
			}
			b := newOlderBed(t, older)
			id := partition.ID{Topic: b.topic("t", one, 0)}
			b.set("t", "remote.storage.enable", "true")
			b.set("t", "retention.ms", "1000")
			for range 3 {
				b.ok(id, 5)
			}
			time.Sleep(time.Minute) // the records expire
			b.m.deleteAllOldSegments()
			r := b.m.ListOffset(id, earliestLocal, partition.ReadUncommitted, -1, true)
			if isLater != (r.Offset == 10) {
				t.Errorf("later records are uploaded: %v, and the log begins at %d", isLater, r.Offset)
			}
			b.close()
		}
	})
}

// Local retention may delete the first uploaded segment between the plan of a read and the read.
func TestReadDuringFirstLocalRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		part := &tiered{&remotelogtest.Part{}}
		b := newOlderBed(t, part)
		defer b.close()
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.set("t", "remote.storage.enable", "true")
		b.set("t", "local.retention.ms", "1000")
		b.ok(id, 5)
		time.Sleep(time.Minute)
		useReplica(t, b.m, id, func(r *replica) {
			log := r.log
			r.log = misreading{log, func(dst *record.Data, from int64) error {
				part.Add(olderBatch(0, 0, 5))
				b.m.deleteAllOldSegments()
				if log.Start() != 5 {
					t.Errorf("the local log starts at %d, want 5", log.Start())
				}
				return log.Read(dst, from, 5, 1<<20, true)
			}}
		})
		if got := b.consume(id, 0); !slices.Equal(got, offsetRange(0, 5)) {
			t.Errorf("a consumer got %v", got)
		}
	})
}

// A log with older records is not compacted, because a deleted key could come back.
func TestCompactionWithOlderPart(t *testing.T) {
	part := &remotelogtest.Part{}
	part.Add(olderBatch(0, 0, 10))
	b := newOlderBed(t, part)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	b.set("t", "cleanup.policy", "compact")
	b.ok(id, 5)
	r := b.m.replicas.get(id)
	r.log.(*memLog).dirty = wal.Dirty{DirtyBytes: 1, Upto: 15}
	if ok := b.m.cleaner.findCleanJob(r) != nil; ok {
		t.Error("the log is compacted although there are older records")
	}
	part.DeleteTo(10)
	if ok := b.m.cleaner.findCleanJob(r) != nil; !ok {
		t.Error("the log is not compacted")
	}
}

// Consumers with read_committed get the aborted transactions of the older part. Old clients get
// message sets.
func TestFormatsOfOlderRecords(t *testing.T) {
	part := &remotelogtest.Part{}
	marker := record.Batch(record.Marker(record.ControlAbort, 7, 1, 1, 1))
	record.Assign(marker, 0, 0)
	part.Add(marker, olderBatch(1, 0, 10))
	part.AddAborted(record.AbortedTxn{ProducerID: 7, FirstOffset: 0, LastOffset: 0})
	b := newOlderBed(t, part)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	q := request(0)
	q.Isolation = partition.ReadCommitted
	if res := b.readAny(t.Context(), id, q); len(res.Aborted) != 1 || res.Aborted[0].ProducerID != 7 {
		t.Errorf("the aborted transactions are %v", res.Aborted)
	}
	q = request(0)
	q.Format = partition.MessagesV1
	q.MaxBytes = int32(len(marker)) // only the marker fits, which old clients cannot skip
	res := b.readAny(t.Context(), id, q)
	recs, err := ReadAll(&res.Records, new([]byte))
	if err != nil || len(recs) < 17 || recs[16] != 1 || recs[7] != 1 {
		t.Errorf("an old client got %x (%v)", recs, err)
	}
}

// A client gets the error code of the older part. Other errors are logged once.
func TestErrorsOfOlderPart(t *testing.T) {
	var failure error
	part := &remotelogtest.Part{Before: func(context.Context) error { return failure }}
	part.Add(olderBatch(0, 0, 10))
	var lines strings.Builder
	b := newBed(t, 1)
	b.close()
	b.cfg.Older = func(string, partition.ID) remotelog.Part { return part }
	b.cfg.Log = slog.New(slog.NewTextHandler(&lines, nil))
	b.open()
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	for _, c := range []struct {
		err  error
		want protocol.Code
	}{
		{protocol.TopicAuthorizationFailed, protocol.TopicAuthorizationFailed},
		{remotelog.ErrOffsetOutOfRange, protocol.OffsetOutOfRange},
		{errors.New("no route to 10.0.0.1:5001"), protocol.KafkaStorageError},
		{errors.New("no route to 10.0.0.1:5002"), protocol.KafkaStorageError},
		{nil, protocol.None},
	} {
		failure = c.err
		wantCode(t, "read", b.readAny(t.Context(), id, request(0)).Code, c.want)
		if c.err != nil {
			wantCode(t, "list", b.m.ListOlder(t.Context(), id, 5, 0, -1, true).Code, c.want)
		}
	}
	if n := strings.Count(lines.String(), "cannot read remote records"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, &lines)
	}
}

// A client that does not wait any longer gets no records. When they have arrived, it gets them at
// once.
func TestSlowOlderPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		part := &remotelogtest.Part{Before: remotelogtest.FetchedAfter(10 * time.Second)}
		part.Add(olderBatch(0, 0, 10))
		b := newOlderBed(t, part)
		defer b.close()
		id := partition.ID{Topic: b.topic("t", one, 0)}
		start := time.Now()
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			res := b.readAny(ctx, id, request(0))
			cancel()
			if res.Code != protocol.None || res.Records.Size > 0 || res.OlderTo != 10 || res.HighWatermark != 10 {
				t.Fatalf("a client that does not wait got %+v", res)
			}
		}
		if res := b.readAny(t.Context(), id, request(0)); res.Records.Size == 0 || time.Since(start) != 10*time.Second {
			t.Errorf("got %+v after %v", res, time.Since(start))
		} else {
			res.Records.Release()
		}
		if res := b.readAny(remotelog.Ended, id, request(0)); res.Records.Size == 0 {
			t.Errorf("got %+v although the records are here", res)
		} else if used := b.m.olderReads.memory.Used(); used != res.Records.Size {
			t.Errorf("%d bytes are reserved for %d bytes of records", used, res.Records.Size)
		} else {
			res.Records.Release()
		}
		// A negative limit reserves no memory.
		q := request(0)
		var res partition.ReadResult
		b.m.Read(id, &q, &res)
		q.MaxBytes = -1
		b.m.ReadOlder(t.Context(), []partition.OlderRead{{ID: id, Request: &q, Result: &res}}, noLimit)
		if res.Code != protocol.None {
			t.Errorf("a negative limit got %+v", res)
		}
		if b.m.olderReads.memory.Used() != 0 {
			t.Error("memory is still reserved after all reads")
		}
	})
}

// A slow partition does not hold back the records of others for long.
func TestSlowPartitionAmongOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1)
		b.close()
		parts := map[partition.ID]*remotelogtest.Part{}
		b.cfg.Older = func(_ string, id partition.ID) remotelog.Part {
			if parts[id] == nil {
				wait := []time.Duration{time.Minute, 3 * time.Second, 2 * time.Second}[id.Partition]
				parts[id] = &remotelogtest.Part{Before: remotelogtest.FetchedAfter(wait)}
				parts[id].Add(olderBatch(0, 0, 10))
			}
			return parts[id]
		}
		b.open()
		defer b.close()
		topic := b.topic("t", one, 0, 0, 0)
		for _, want := range []time.Duration{4 * time.Second, 0, 0} {
			q := make([]partition.ReadRequest, 3)
			res := make([]partition.ReadResult, 3)
			var reads []partition.OlderRead
			for n := range q {
				id := partition.ID{Topic: topic, Partition: int32(n)}
				q[n] = request(0)
				b.m.Read(id, &q[n], &res[n])
				reads = append(reads, partition.OlderRead{ID: id, Request: &q[n], Result: &res[n]})
			}
			start := time.Now()
			b.m.ReadOlder(t.Context(), reads, noLimit)
			if took := time.Since(start); took != want {
				t.Errorf("the reads took %v, want %v", took, want)
			}
			if res[0].Records.Size > 0 || res[0].OlderTo != 10 || res[1].Records.Size == 0 || res[2].Records.Size == 0 {
				t.Errorf("got %+v", res)
			}
		}
	})
}

// All reads together hold a limited number of bytes, and all clients have their turn.
func TestMemoryOfOlderReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running, most atomic.Int32
		part := &remotelogtest.Part{Before: func(ctx context.Context) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			most.Store(max(most.Load(), running.Add(1)))
			time.Sleep(time.Second) // in the virtual time of synctest
			running.Add(-1)
			return nil
		}}
		part.Add(olderBatch(0, 0, 10))
		b := newOlderBed(t, part)
		defer b.close()
		id := partition.ID{Topic: b.topic("t", one, 0)}
		const clients, maxOlderBytes = 100, 64 << 20
		b.m.olderReads.memory = budget.NewPool("remote", maxOlderBytes, "test")
		got := make(chan int, clients)
		for range clients {
			go func() {
				q := request(0)
				q.MaxBytes = 50 << 20
				res := b.readAny(t.Context(), id, q)
				defer res.Records.Release()
				got <- res.Records.Size
			}()
		}
		for range clients {
			if <-got == 0 {
				t.Error("a client got no records")
			}
		}
		if n := most.Load(); n != maxOlderBytes/maxOlderRead {
			t.Errorf("%d reads ran at the same time", n)
		}
	})
}
