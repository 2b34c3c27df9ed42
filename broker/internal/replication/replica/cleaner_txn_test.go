package replica

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// TestCompactionOfTransactions checks that compaction removes the records of aborted transactions
// and keeps the previous records of their keys. It must not change anything after the start of the
// first open transaction.
func TestCompactionKnowsTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newWALBed(t, t.TempDir())
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.set("t", "cleanup.policy", "compact")
		b.set("t", "segment.bytes", "1048576")
		write := func(key string, pid int64, seq int32, size int) {
			r := record.Builder{LeaderEpoch: -1}
			q := partition.AppendRequest{Version: 12, Acks: 1}
			if pid >= 0 {
				r.Transactional, r.HasProducer, r.ProducerID, r.BaseSequence = true, true, pid, seq
				q.Guard, _ = b.m.StartVerification(id, pid, 0, seq, true)
			}
			r.Add(b.nowMs(), []byte(key), make([]byte, size))
			q.Records = r.Bytes()
			var res partition.AppendResult
			b.m.Append(id, &q, &res)
			wantCode(t, "append", res.Code, protocol.None)
		}
		fill := func() {
			for range 4 {
				write("filler", -1, 0, 500_000)
			}
		}
		write("a", -1, 0, 1)
		write("c", -1, 0, 1)
		fill()
		write("a", 1, 0, 2)
		write("b", 1, 1, 2)
		write("c", 2, 0, 2)
		wantCode(t, "abort", b.end(id, 1, 1, false), protocol.None)
		wantCode(t, "commit", b.end(id, 2, 1, true), protocol.None)
		fill()
		write("a", 3, 0, 3) // this transaction stays open
		fill()
		fill()
		// Two rounds of the cleaner: log.cleaner.backoff.ms is 15 s.
		time.Sleep(31 * time.Second)
		synctest.Wait()
		sizes := b.keySizes(id)
		for key, want := range map[string][]int{"a": {1, 3}, "b": nil, "c": {2}} {
			if got := sizes[key]; !slices.Equal(got, want) {
				t.Errorf("key %s has values of %v bytes, want %v", key, got, want)
			}
		}
		if n := len(sizes["filler"]); n >= 16 || n < 8 {
			t.Errorf("wrong number of records with the key filler: %d", n)
		}
		b.close()
	})
}

// keySizes returns the sizes of all values in the log, by key.
func (b *bed) keySizes(id partition.ID) map[string][]int {
	b.t.Helper()
	sizes := map[string][]int{}
	var res partition.ReadResult
	b.m.Read(id, &partition.ReadRequest{MaxBytes: 64 << 20, AtLeastOne: true, LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: -1, ReplicaEpoch: -1}, &res)
	defer res.Records.Release()
	run, err := ReadAll(&res.Records, new([]byte))
	if err != nil || res.Code != protocol.None {
		b.t.Fatal(err, res.Code)
	}
	for len(run) > 0 {
		var batch record.Batch
		if batch, run, err = record.Next(run); err != nil {
			b.t.Fatal(err)
		}
		if batch.Control() {
			continue
		}
		if err := record.Records(batch, func(r *record.Record) bool {
			sizes[string(r.Key)] = append(sizes[string(r.Key)], len(r.Value))
			return true
		}); err != nil {
			b.t.Fatal(err)
		}
	}
	return sizes
}
