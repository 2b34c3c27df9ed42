package replica

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol/record"
)

// countedLog counts the reads of consumers.
type countedLog struct {
	Log
	reads int
}

func (l *countedLog) ReadRecords(dst *record.Data, from, limit int64, maxBytes int, atLeastOne bool) (int, error) {
	l.reads++
	return l.Log.ReadRecords(dst, from, limit, maxBytes, atLeastOne)
}

func TestConsumersShareARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1)
		b.close()
		b.cfg.Dirs[0].Path, b.cfg.OpenStore = t.TempDir(), nil
		b.open()
		defer b.close()
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.ok(id, 2)
		b.ok(id, 2)
		log := &countedLog{}
		useReplica(t, b.m, id, func(r *replica) { log.Log, r.log = r.log, log })
		read := func(offset int64, maxBytes int32, s partition.Subscriber) []byte {
			var res partition.ReadResult
			defer res.Records.Release()
			b.m.Read(id, &partition.ReadRequest{
				Offset: offset, MaxBytes: maxBytes, AtLeastOne: true, LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: -1, Subscriber: s,
			}, &res)
			batches, err := ReadAll(&res.Records, new([]byte))
			if err != nil {
				t.Fatal(err)
			}
			return bytes.Clone(batches)
		}
		expect := func(what string, offset int64, maxBytes int32, wantReads int) {
			t.Helper()
			want := read(offset, maxBytes, nil)
			log.reads = 0
			if got := read(offset, maxBytes, struct{ partition.Subscriber }{}); !bytes.Equal(got, want) || log.reads != wantReads {
				t.Errorf("%s: got %d bytes with %d reads, want %d with %d", what, len(got), log.reads, len(want), wantReads)
			}
		}
		expect("the first consumer", 0, 1000, 1)
		expect("the second", 0, 1000, 1)
		expect("the third", 0, 1000, 0)
		expect("within the last batch", 3, 1000, 0)
		expect("a small limit", 0, 1, 1)
		expect("after that partial read", 0, 1000, 0)
		useReplica(t, b.m, id, (*replica).noteCut)
		expect("after a truncation", 0, 1000, 1)
		time.Sleep(sharedMs * time.Millisecond) // synctest's clock
		expect("later", 0, 1000, 1)
		b.ok(id, 1)
		expect("after an append", 0, 1000, 1)
		b.m.checkpoint()
		useReplica(t, b.m, id, func(r *replica) {
			if r.shared != nil {
				t.Error("the checkpoint has not freed the batches")
			}
		})
	})
}
