package api

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// slowLogs is a Replicas that needs three seconds to load a log.
type slowLogs struct {
	Replicas
	now    time.Time
	loaded map[int32]bool
}

func (r *slowLogs) ListOffset(id partition.ID, _ int64, _ partition.Isolation, _ int32, _ bool) partition.OffsetResult {
	if !r.loaded[id.Partition] {
		r.loaded[id.Partition] = true
		r.now = r.now.Add(3 * time.Second)
	}
	return partition.OffsetResult{Offset: 100 + int64(id.Partition)}
}

// A request that has to load many logs is answered before clients give up. Each further request
// gets more of the offsets.
func TestListOffsetsOfLogsThatLoadSlowly(t *testing.T) {
	w := newWorld(t)
	logs := &slowLogs{now: time.Unix(1e9, 0), loaded: map[int32]bool{}}
	w.s.Replicas, w.s.Now = logs, func() time.Time { return logs.now }
	var each [][]int32
	for range 7 {
		each = append(each, []int32{1})
	}
	w.topic("t", each...)
	for _, ask := range []struct {
		version int16
		known   int // partitions whose offset is in the response
		rest    protocol.Code
	}{{5, 3, protocol.OffsetNotAvailable}, {4, 6, protocol.LeaderNotAvailable}, {5, 7, protocol.None}} {
		q := kmsg.NewPtrListOffsetsRequest()
		topic := kmsg.ListOffsetsRequestTopic{Topic: "t"}
		for n := range each {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = int32(n), latestTimestamp
			topic.Partitions = append(topic.Partitions, p)
		}
		q.Topics = append(q.Topics, topic)
		began := logs.now
		got := call[*kmsg.ListOffsetsResponse](w, ask.version, q).Topics[0].Partitions
		if took := logs.now.Sub(began); took >= 10*time.Second {
			t.Errorf("the response came after %v, when clients have given up", took)
		}
		for n, p := range got {
			code, offset := protocol.None, int64(100+n)
			if n >= ask.known {
				code, offset = ask.rest, -1
			}
			if protocol.Code(p.ErrorCode) != code || p.Offset != offset {
				t.Errorf("v%d, partition %d: got %v and offset %d, want %v and %d", ask.version, n, protocol.Code(p.ErrorCode), p.Offset, code, offset)
			}
		}
	}
}
