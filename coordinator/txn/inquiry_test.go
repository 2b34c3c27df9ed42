package txn

import (
	"testing"

	"weir/coordinator"
)

// The open transaction has epoch 5. The marker of the one before it was written at time 100.
func TestInquiry(t *testing.T) {
	here, elsewhere := []partition{{"t", 0}}, []partition{{"t", 1}}
	v1 := func(s state, epoch int16, startedAt int64, p []partition) value {
		return value{producerID: 7, nextID: -1, state: s, epoch: epoch, startedAt: startedAt, updatedAt: startedAt + 5, partitions: p}
	}
	v2 := func(s state, epoch int16, p []partition) value {
		v := v1(s, epoch, 110, p)
		v.clientVersion = 2
		return v
	}
	previous := v1(prepareCommit, 5, 90, here)
	for _, c := range []struct {
		name string
		log  []value
		want Fate
	}{
		{"unknown producer", nil, Untracked},
		{"ongoing", []value{v2(ongoing, 5, here)}, Tracked},
		{"before the partition was added", []value{v2(ongoing, 5, elsewhere)}, Untracked},
		{"the coordinator has only the previous transaction", []value{v2(prepareCommit, 5, here)}, Untracked},
		{"an earlier transaction is ongoing", []value{v2(ongoing, 4, here)}, Untracked},
		{"committed, and compacted", []value{v2(completeCommit, 6, nil)}, Committed},
		{"aborted before a commit", []value{v2(prepareAbort, 6, here), v2(prepareCommit, 7, here)}, Aborted},
		{"compaction has kept only a later outcome", []value{v2(completeCommit, 7, nil)}, Untracked},
		{"the producer has restarted after a commit", []value{v2(completeCommit, 5, nil), v2(empty, 6, nil)}, Untracked},
		{"version 1: only the previous transaction", []value{previous}, Untracked},
		{"version 1: committed", []value{previous, v1(prepareAbort, 5, 101, elsewhere), v1(prepareCommit, 5, 110, here)}, Committed},
		{"version 1: aborted before a commit", []value{previous, v1(prepareAbort, 5, 110, here), v1(prepareCommit, 5, 120, here)}, Aborted},
		{"version 1: compaction may have removed it", []value{v1(prepareCommit, 5, 120, here), v1(completeCommit, 5, 120, nil)}, Untracked},
		{"version 1: the producer is being fenced", []value{v1(prepareAbort, 6, 110, here)}, Tracked},
	} {
		q := NewInquiry([]Open{{Topic: "t", ProducerID: 7, Epoch: 5, AfterMs: 100}})
		for i, v := range c.log {
			q.Record(coordinator.Position{Offset: int64(i)}, coordinator.Record{Key: appendKey(nil, "id"), Value: appendValue(nil, &v, 1)})
		}
		if q.Verdicts[0].Fate != c.want || q.Err != nil {
			t.Errorf("%s: got %+v and error %v, want fate %d", c.name, q.Verdicts[0], q.Err, c.want)
		}
	}
}
