package api

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/fetch"
	"weir/protocol/record"
)

// emptied is a Replicas whose partitions have no records below offset 10, except partition 1, which
// has one there.
type emptied struct {
	Replicas
	watched map[int32]int64 // the last offset passed to Watch, by partition
}

func (r *emptied) Read(id partition.ID, q *partition.ReadRequest, res *partition.ReadResult) {
	b := record.Builder{BaseOffset: 9}
	*res = partition.ReadResult{HighWatermark: 10, LastStable: 10, Diverging: partition.EpochEnd{Epoch: -1, End: -1}, PreferredReplica: -1, LeaderID: -1}
	if id.Partition == 1 {
		if !q.AtLeastOne {
			return
		}
		b.Add(1, nil, []byte("value"))
	} else {
		res.EmptyTo = 10
	}
	batch := b.Bytes()
	res.Records = record.Data{Pieces: []record.Piece{{Bytes: batch, N: len(batch)}}, Size: len(batch)}
}

func (r *emptied) Available(_ partition.ID, offset int64, _ partition.Isolation, _ int32, _ bool) int64 {
	return max(0, 10-offset)
}

func (r *emptied) Watch(id partition.ID, offset int64, _ partition.Isolation, w partition.Waiter) {
	r.watched[id.Partition] = offset
	if offset < 10 {
		w.Wake()
	}
}

func (r *emptied) Unwatch(partition.ID, partition.Waiter) {}

// A batch without records, which tells a client where the log ends, does not end a long poll.
// Otherwise, a client that cannot use the batch would repeat its request at once, forever. The
// batch may accompany records of other partitions, and does not replace their first batch.
func TestFetchOfABatchWithoutRecords(t *testing.T) {
	w := newWorld(t)
	replicas := &emptied{watched: map[int32]int64{}}
	w.s.Replicas, w.s.Sessions, w.s.FetchMaxBytes = replicas, fetch.NewCache(10, func() int32 { return 1 }), 1<<20
	id := w.topic("t", []int32{1}, []int32{1})
	ask := func(wait int32, partitions ...int32) (sizes []int, pending bool) {
		t.Helper()
		q := kmsg.NewPtrFetchRequest()
		q.Version, q.ReplicaID, q.MaxBytes, q.MinBytes, q.MaxWaitMillis, q.SessionEpoch = 16, -1, 1<<20, 1, wait, -1
		topic := kmsg.FetchRequestTopic{TopicID: id}
		for _, n := range partitions {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.PartitionMaxBytes = n, 1<<20
			topic.Partitions = append(topic.Partitions, p)
		}
		q.Topics = append(q.Topics, topic)
		c := &Call{Session: w.who, Received: time.Now()}
		c.Header.Version = 16
		r, err := fetchRecords(w.s, c, q)
		if err != nil {
			t.Fatal(err)
		}
		if p, ok := r.(*Pending); ok {
			pending = true
			if r, err = p.Wait(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		o := r.(*fetchOp)
		defer o.Release()
		for i := range o.parts {
			sizes = append(sizes, o.parts[i].res.Records.Size)
		}
		return sizes, pending
	}
	if sizes, pending := ask(0, 0); pending || sizes[0] != record.HeaderSize {
		t.Errorf("without a wait: got sizes %v, pending = %v; want only the header of a batch at once", sizes, pending)
	}
	if sizes, pending := ask(1, 0); !pending || sizes[0] != record.HeaderSize || replicas.watched[0] != 10 {
		t.Errorf("with a wait: got sizes %v, pending = %v, watched from offset %d; want only a header after a wait, and offset 10", sizes, pending, replicas.watched[0])
	}
	if sizes, pending := ask(1, 0, 1); pending || sizes[0] != record.HeaderSize || sizes[1] <= record.HeaderSize {
		t.Errorf("with another partition: got sizes %v, pending = %v; want a header and a record at once", sizes, pending)
	}
}
