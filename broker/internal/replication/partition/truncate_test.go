package partition

import (
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/protocol/record"
)

type keepingLog struct {
	*memlog.Log
	kept int64
}

func (l *keepingLog) SetAsideFrom(offset int64) error {
	l.kept += l.End() - offset
	return l.TruncateTo(offset)
}

func TestTruncateToLeader(t *testing.T) {
	for _, test := range []struct {
		name     string
		inSync   bool
		to, kept int64
	}{
		{"uncommitted", true, 6, 0},
		{"below the high watermark", true, 5, 5},
		{"out of sync", false, 6, 4},
		{"below the log start", false, 1, 8},
	} {
		log := &keepingLog{Log: &memlog.Log{}}
		p, e := leaderOfLog(t, log.Log), &Effects{}
		for range 10 {
			var b record.Builder
			b.Add(1, nil, nil)
			p.AppendAsLeader(1, &Append{AppendRequest: &AppendRequest{Acks: 1}, Records: b.Bytes()}, &Appended{}, e)
		}
		if err := log.SetStart(2); err != nil {
			t.Fatal(err)
		}
		m := &Metadata{Leader: 9, LeaderEpoch: 99, PartitionEpoch: 99, ISR: []int32{9}}
		if test.inSync {
			m.ISR = append(m.ISR, p.self)
		}
		p.BecomeFollower(m, e)
		p.log, p.highWatermark = log, 6
		if err := p.TruncateToLeader(test.to, e); err != nil || log.kept != test.kept || log.End() != test.to {
			t.Errorf("%s: kept %d records, and the log ends at %d: %v", test.name, log.kept, log.End(), err)
		}
	}
}
