package partition

import (
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/protocol"
	"weir/protocol/record"
)

// After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka bumps its epoch and writes duplicates to other
// partitions. So the batches behind one that the disk rejected get a retriable error.
func TestBatchBehindOneThatWasNotWritten(t *testing.T) {
	log := &memlog.Log{}
	p := leaderOfLog(t, log)
	for i, step := range []struct {
		producer int64
		seq      int32
		isFull   bool
		want     protocol.Code
	}{
		{7, 0, false, protocol.None},
		{7, 1, true, protocol.KafkaStorageError},
		{7, 2, false, protocol.NotLeaderOrFollower},
		{7, 1, false, protocol.None},
		{7, 2, false, protocol.None},
		{7, 4, false, protocol.OutOfOrderSequenceNumber},
		// The partition does not know this producer, so it could accept any sequence number.
		{8, 0, true, protocol.KafkaStorageError},
		{8, 1, false, protocol.NotLeaderOrFollower},
		{8, 0, false, protocol.None},
	} {
		b := record.Builder{HasProducer: true, ProducerID: step.producer, BaseSequence: step.seq}
		b.Add(1, nil, nil)
		if step.isFull {
			log.FailAppends = 1
		}
		var r Appended
		p.AppendAsLeader(1, &Append{AppendRequest: &AppendRequest{Acks: 1}, Records: b.Bytes()}, &r, &Effects{})
		if r.Code != step.want {
			t.Errorf("step %d: got %v, want %v", i, r.Code, step.want)
		}
	}
}

func TestFullFollowerAdoptsBounds(t *testing.T) {
	log := &memlog.Log{}
	p := leaderOfLog(t, log)
	p.BecomeFollower(&Metadata{Leader: 2, LeaderEpoch: 4}, &Effects{})
	for offset := range int64(4) {
		b := record.Builder{BaseOffset: offset, LeaderEpoch: 4}
		b.Add(1, nil, nil)
		f := Fetched{Records: b.Bytes(), Offset: offset, LeaderEpoch: 4}
		isFull := offset == 3
		if isFull {
			log.FailAppends, f.LogStart, f.HighWatermark = 1, 2, 4
		}
		set := record.Set{Base: offset, Next: offset + 1}
		if _, err := p.AppendAsFollower(&f, set, &Effects{}); (err != nil) != isFull {
			t.Fatalf("offset %d: error %v", offset, err)
		}
	}
	if log.Start() != 2 || p.HighWatermark() != 3 {
		t.Errorf("got %v, want the log start 2 and the high watermark 3", p)
	}
}
