package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// When compaction has removed all records below the last stable offset, a client gets a single
// batch without records that ends there. A follower gets all remaining batches.
func TestReadWhereNothingIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newWALBed(t, t.TempDir())
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.set("t", "segment.bytes", "1048576")
		write := func(pid int64, key []byte) {
			r := record.Builder{LeaderEpoch: -1}
			q := partition.AppendRequest{Version: 12, Acks: 1}
			if pid >= 0 {
				r.Transactional, r.HasProducer, r.ProducerID = true, true, pid
				q.Guard, _ = b.m.StartVerification(id, pid, 0, 0, true)
			}
			r.Add(b.nowMs(), key, make([]byte, 600_000))
			q.Records = r.Bytes()
			var res partition.AppendResult
			b.m.Append(id, &q, &res)
			wantCode(t, "append", res.Code, protocol.None)
		}
		for range 4 { // a compacted topic refuses records without a key
			write(-1, nil)
		}
		write(1, []byte("open"))
		write(-1, []byte("k"))
		b.set("t", "cleanup.policy", "compact")
		time.Sleep(31 * time.Second)
		synctest.Wait()
		read := func(q partition.ReadRequest, wantEmptyTo, wantFirst int64, wantBatches int) {
			t.Helper()
			q.MaxBytes, q.AtLeastOne, q.LeaderEpoch, q.LastFetchedEpoch, q.ReplicaEpoch = 1<<20, true, -1, -1, -1
			var res partition.ReadResult
			b.m.Read(id, &q, &res)
			defer res.Records.Release()
			run, err := ReadAll(&res.Records, new([]byte))
			if err != nil || res.Code != protocol.None || res.EmptyTo != wantEmptyTo {
				t.Fatalf("read: %v, %s, EmptyTo %d, want %d", err, res.Code, res.EmptyTo, wantEmptyTo)
			}
			n := 0
			for ; len(run) > 0; n++ {
				var batch record.Batch
				if batch, run, err = record.Next(run); err != nil || !batch.CheckCRC() {
					t.Fatal(err)
				}
				if n == 0 && batch.BaseOffset() != wantFirst || (batch.Count() == 0) != (wantEmptyTo > 0) {
					t.Fatalf("%d records at offset %d, want them at %d", batch.Count(), batch.BaseOffset(), wantFirst)
				}
				if wantEmptyTo > 0 && (batch.NextOffset() != wantEmptyTo || batch.LeaderEpoch() != 0) {
					t.Fatalf("batch ends at offset %d in epoch %d, want %d", batch.NextOffset(), batch.LeaderEpoch(), wantEmptyTo)
				}
			}
			if n != wantBatches {
				t.Fatalf("%d batches, want %d", n, wantBatches)
			}
		}
		read(partition.ReadRequest{ReplicaID: -1, Isolation: partition.ReadCommitted}, 4, 3, 1)
		read(partition.ReadRequest{ReplicaID: -1, Isolation: partition.ReadCommitted, Offset: 4}, 0, 0, 0)
		read(partition.ReadRequest{ReplicaID: -1}, 0, 4, 1)
		if at := b.m.ListOffset(id, maxTimestamp, partition.ReadUncommitted, -1, false); at.Offset < 4 {
			t.Fatalf("wrong record with the largest timestamp: %+v", at)
		}
		b.close()
	})
}

// A consumer with read_committed gets all committed records, even if compaction has removed the
// abort marker of an earlier transaction of the same producer.
func TestCommittedAfterARemovedMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newWALBed(t, t.TempDir())
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.set("t", "cleanup.policy", "compact")
		b.set("t", "delete.retention.ms", "0")
		// The records of txnBatch have a fixed timestamp.
		b.set("t", "message.timestamp.after.max.ms", "9223372036854775807")
		b.set("t", "segment.bytes", "1048576")
		fill := func() {
			for range 4 {
				r := record.Builder{LeaderEpoch: -1}
				r.Add(b.nowMs(), []byte("filler"), make([]byte, 500_000))
				wantCode(t, "append", b.append(id, 1, r.Bytes()).Code, protocol.None)
			}
			time.Sleep(31 * time.Second)
			synctest.Wait()
		}
		wantCode(t, "write", b.transact(id, 1, 0, 0, 2), protocol.None)
		wantCode(t, "abort", b.end(id, 1, 1, false), protocol.None)
		wantCode(t, "write", b.transact(id, 1, 1, 0, 3), protocol.None)
		wantCode(t, "commit", b.end(id, 1, 2, true), protocol.None)
		for range 4 {
			fill()
		}
		var res partition.ReadResult
		b.m.Read(id, &partition.ReadRequest{MaxBytes: 64 << 20, AtLeastOne: true, Isolation: partition.ReadCommitted, LeaderEpoch: -1,
			LastFetchedEpoch: -1, ReplicaID: -1, ReplicaEpoch: -1}, &res)
		defer res.Records.Release()
		run, err := ReadAll(&res.Records, new([]byte))
		if err != nil {
			t.Fatal(err)
		}
		// Filter aborted transactions as the Java client does.
		left, aborting, committed := res.Aborted, false, 0
		for len(run) > 0 {
			var batch record.Batch
			if batch, run, err = record.Next(run); err != nil {
				t.Fatal(err)
			}
			for ; len(left) > 0 && left[0].FirstOffset <= batch.LastOffset(); left = left[1:] {
				aborting = true
			}
			if control, _, ok := record.ReadMarker(batch); batch.Control() && ok && control == record.ControlAbort {
				aborting = false
			} else if batch.Transactional() && !batch.Control() && !aborting {
				committed += int(batch.Count())
			}
		}
		if committed == 0 || len(res.Aborted) > 0 {
			t.Fatalf("%d committed records, aborted %+v", committed, res.Aborted)
		}
		b.close()
	})
}
