package api

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/fetch"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// split is a Replicas whose partitions have records elsewhere, up to offset 10. Those from local on
// have records in their logs only. Records that lie elsewhere have the size of their request.
type split struct {
	Replicas
	local   int32
	slow    int32 // from this partition on, records elsewhere never arrive in time
	empty   bool  // there are no records elsewhere, after all
	watched atomic.Int64
	asked   []int32 // the partitions of the last ReadOlder
}

func (r *split) Read(id partition.ID, q *partition.ReadRequest, res *partition.ReadResult) {
	*res = partition.ReadResult{HighWatermark: 20, LastStable: 20, Diverging: partition.EpochEnd{Epoch: -1, End: -1}, PreferredReplica: -1, LeaderID: -1}
	switch {
	case id.Partition < r.local && q.SkipTo == 0:
		res.OlderTo = 10
	case id.Partition >= r.local:
		res.Records = bytesOf(int(q.MaxBytes))
	}
}

func (r *split) ReadOlder(ctx context.Context, reads []partition.OlderRead, limit func() int32) {
	r.asked = nil
	late := false
	for _, x := range reads {
		r.asked = append(r.asked, x.ID.Partition)
		switch {
		case x.ID.Partition >= r.slow:
			late = true
			continue
		case r.empty:
			x.Request.SkipTo = 10
		default:
			x.Result.Records = bytesOf(int(min(x.Request.MaxBytes, limit()/int32(len(reads)))))
		}
		x.Result.OlderTo = 0
	}
	if late {
		<-ctx.Done()
	}
}

func (r *split) ListOffset(partition.ID, int64, partition.Isolation, int32, bool) partition.OffsetResult {
	return partition.OffsetResult{InOlder: true}
}

func (r *split) ListOlder(ctx context.Context, id partition.ID, ms int64, _ partition.Isolation, _ int32, _ bool) partition.OffsetResult {
	if id.Partition >= r.slow {
		<-ctx.Done()
		return partition.OffsetResult{Code: protocol.RequestTimedOut}
	}
	return partition.OffsetResult{Offset: ms}
}

func (r *split) Available(partition.ID, int64, partition.Isolation, int32, bool) int64 { return 0 }

func (r *split) Watch(_ partition.ID, offset int64, _ partition.Isolation, _ partition.Waiter) {
	r.watched.Store(offset)
}

func (r *split) Unwatch(partition.ID, partition.Waiter) {}

func bytesOf(n int) record.Data {
	return record.Data{Pieces: []record.Piece{{Bytes: make([]byte, n), N: n}}, Size: n}
}

// fetchSizes sends a Fetch for partitions of a topic with a limit of 1,000 bytes, and returns the
// size of the records of each.
func fetchSizes(w *world, topic protocol.UUID, partitions int, waitMs int32) (sizes []int) {
	w.t.Helper()
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.MaxBytes, q.MinBytes, q.MaxWaitMillis, q.SessionEpoch = 16, -1, 1000, 1, waitMs, -1
	t := kmsg.FetchRequestTopic{TopicID: topic}
	for n := range partitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = int32(n), 400
		t.Partitions = append(t.Partitions, p)
	}
	q.Topics = append(q.Topics, t)
	c := &Call{Session: w.who, Received: w.s.Now()}
	c.Header.Version = 16
	r, err := fetchRecords(w.s, c, q)
	if p, ok := r.(*Pending); ok {
		r, err = p.Wait(w.t.Context())
	}
	if err != nil {
		w.t.Fatal(err)
	}
	// Do not release the response. A pool would pass its channel to a test in another bubble.
	o := r.(*fetchOp)
	for i := range o.parts {
		sizes = append(sizes, o.parts[i].res.Records.Size)
	}
	return sizes
}

func newSplitWorld(t *testing.T, replicas *split, partitions int) (*world, protocol.UUID) {
	w := newWorld(t)
	w.s.Replicas, w.s.Sessions, w.s.FetchMaxBytes = replicas, fetch.NewCache(10, func() int32 { return 1 }), 1<<20
	var each [][]int32
	for range partitions {
		each = append(each, []int32{1})
	}
	return w, w.topic("t", each...)
}

func (w *world) setBroker(name, value string) {
	w.merge(&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: name, Value: &value})
}

// A response has records of logs and records that lie elsewhere, within its limit. It does not wait
// for those that are on another machine if there are others. If there are none, it waits for
// remote.fetch.max.wait.ms.
func TestFetchOfRecordsElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replicas := &split{local: 2, slow: 2}
		w, id := newSplitWorld(t, replicas, 4)
		start := time.Now()
		if got := fetchSizes(w, id, 4, 5000); !slices.Equal(got, []int{250, 250, 400, 100}) {
			t.Errorf("the response has records of %v bytes", got)
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("the response came after %v", took)
		}
		replicas.slow = 1
		if got := fetchSizes(w, id, 4, 5000); !slices.Equal(got, []int{250, 0, 400, 350}) {
			t.Errorf("with a slow partition, the response has records of %v bytes", got)
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("the response came after %v", took)
		}
		replicas.slow = 0
		for _, wait := range []string{"500", "100"} {
			w.setBroker("remote.fetch.max.wait.ms", wait)
			start := time.Now()
			if got := fetchSizes(w, id, 4, 5000); !slices.Equal(got, []int{0, 0, 400, 400}) {
				t.Errorf("with slow partitions, the response has records of %v bytes", got)
			}
			if took := time.Since(start); took.String() != wait+"ms" {
				t.Errorf("the response came after %v", took)
			}
		}
	})
}

// A request reads many partitions elsewhere, and each of them is the first in its turn.
func TestFetchOfManyPartitionsElsewhere(t *testing.T) {
	const partitions = 30
	replicas := &split{local: partitions, slow: partitions}
	w, id := newSplitWorld(t, replicas, partitions)
	turns := map[int32]bool{}
	for range partitions {
		fetchSizes(w, id, partitions, 0)
		if len(replicas.asked) != partitions {
			t.Fatalf("%d partitions were read elsewhere", len(replicas.asked))
		}
		turns[replicas.asked[0]] = true
	}
	if len(turns) != partitions {
		t.Errorf("only %d partitions were the first", len(turns))
	}
}

// A client that has read the last record elsewhere waits for records in the log.
func TestFetchBehindTheLastRecordElsewhere(t *testing.T) {
	replicas := &split{local: 1, slow: 1, empty: true}
	w, id := newSplitWorld(t, replicas, 1)
	now := time.Now()
	w.s.Now = func() time.Time { return now } // a slow test must not use up the wait
	if got := fetchSizes(w, id, 1, 10); !slices.Equal(got, []int{0}) || replicas.watched.Load() != 10 {
		t.Errorf("got records of %v bytes, and watched the log from offset %d on", got, replicas.watched.Load())
	}
}

// Offsets of records that lie elsewhere are found without the connection's goroutine. The search
// ends after remote.list.offsets.request.timeout.ms, or after the timeout in the request.
func TestListOffsetsElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := newSplitWorld(t, &split{slow: 1}, 2)
		for _, x := range []struct {
			setting   string
			requestMs int32
			want      time.Duration
		}{{"30000", 0, 30 * time.Second}, {"1000", 0, time.Second}, {"1000", 3000, 3 * time.Second}} {
			w.setBroker("remote.list.offsets.request.timeout.ms", x.setting)
			q := kmsg.NewPtrListOffsetsRequest()
			q.TimeoutMillis = x.requestMs
			topic := kmsg.ListOffsetsRequestTopic{Topic: "t"}
			for n := range int32(2) {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.Timestamp = n, 7
				topic.Partitions = append(topic.Partitions, p)
			}
			q.Topics = append(q.Topics, topic)
			start := time.Now()
			got := call[*kmsg.ListOffsetsResponse](w, 10, q).Topics[0].Partitions
			if got[0].Offset != 7 || got[0].ErrorCode != 0 || protocol.Code(got[1].ErrorCode) != protocol.RequestTimedOut {
				t.Errorf("got %+v", got)
			}
			if took := time.Since(start); took != x.want {
				t.Errorf("the response came after %v, want %v", took, x.want)
			}
		}
	})
}
