package differential

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

type fetchSession struct {
	id, epoch int32
	version   int16
	isolation int
	moved     []fields // the positions for the next request
}

func (e *episode) offset(p topicPartition) int64 {
	end := p.ends[p.index]
	return mostly(e, pick(e, 0, end, e.Int64N(end+1), e.Int64N(end+1)), end+1, end+50, int64(-1))
}

func (e *episode) leaderEpoch() int { return mostly(e, pick(e, -1, 0), 1, 0) }

func (e *episode) fetch() {
	m := fields{"ReplicaID": -1, "SessionEpoch": -1, "IsolationLevel": e.IntN(2), "MaxBytes": pick(e, 1<<20, 1<<20, 1, 0),
		"Rack": pick(e, "", "r"), "Topics": e.somePartitions(func(p topicPartition) fields {
			return fields{"FetchOffset": e.offset(p), "PartitionMaxBytes": pick(e, 1<<20, 1<<20, 400, 1, 0),
				"CurrentLeaderEpoch": e.leaderEpoch(), "LastFetchedEpoch": mostly(e, -1, 0, 1)}
		})}
	e.send(kmsg.Fetch, m)
}

func (e *episode) fetchInSession() {
	s := &e.fetchSessions[e.IntN(2)]
	if s.id == 0 || e.oneIn(30) {
		*s = fetchSession{id: s.id, version: e.version(kmsg.Fetch, 7, newest), isolation: e.IntN(2)}
	}
	m := fields{"ReplicaID": -1, "SessionID": s.id, "SessionEpoch": s.epoch, "IsolationLevel": s.isolation,
		"MaxBytes": pick(e, 1<<20, 1<<20, 1<<20, 1),
		"Topics":   s.moved, "MinBytes": pick(e, 1, 1, 500), "MaxWaitMillis": pick(e, 0, 0, 2)}
	switch {
	case s.epoch == 0 || e.oneIn(6):
		m["Topics"] = e.somePartitions(func(p topicPartition) fields { return fields{"FetchOffset": e.offset(p), "PartitionMaxBytes": 1 << 20} })
	case s.moved == nil && e.oneIn(6): // naming and forgetting a partition is a documented difference
		m["ForgottenTopics"] = e.somePartitions(nil)
	case e.oneIn(40):
		m["SessionEpoch"] = pick(e, -1, s.epoch+1)
	}
	r := e.sendAs(kmsg.Fetch, s.version, m).(*kmsg.FetchResponse)
	if s.epoch, s.moved = s.epoch+1, nil; r.ErrorCode != 0 {
		s.epoch = 0
		return
	}
	s.id = r.SessionID
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if all := wholeBatches(p.RecordBatches); len(all) > 0 {
				b := all[len(all)-1]
				s.moved = append(s.moved, e.findTopic(t.Topic, t.TopicID).with([]fields{{"Partition": p.Partition, "PartitionMaxBytes": 1 << 20,
					"FetchOffset": b.FirstOffset + int64(b.LastOffsetDelta) + 1}}))
			}
		}
	}
}

func (e *episode) listOffsets() {
	e.send(kmsg.ListOffsets, fields{"ReplicaID": mostly(e, -1, 0, -2), "IsolationLevel": e.IntN(2),
		"Topics": e.somePartitions(func(topicPartition) fields {
			return fields{"CurrentLeaderEpoch": e.leaderEpoch(),
				"Timestamp": pick(e, -1, -2, -1-e.Int64N(7), 0, baseMs-e.Int64N(40), baseMs-e.Int64N(8), baseMs+1, baseMs*2)}
		})})
}

func (e *episode) deleteRecords() {
	request := fields{"Topics": e.somePartitions(func(p topicPartition) fields {
		offset := e.offset(p)
		// The last stable offset after a deletion within an open transaction is a documented difference.
		if stable := e.endOffset(p, 1); stable < 0 || stable < e.endOffset(p, 0) {
			offset = max(0, min(offset, stable))
		}
		return fields{"Offset": offset}
	})}
	for _, t := range e.send(kmsg.DeleteRecords, request).(*kmsg.DeleteRecordsResponse).Topics {
		starts := e.findTopic(t.Topic, [16]byte{}).starts
		for _, p := range t.Partitions {
			starts[p.Partition] = max(starts[p.Partition], p.LowWatermark)
		}
	}
}

// endOffset returns where a partition ends for an isolation level, or -1 after an error.
func (e *episode) endOffset(p topicPartition, isolation int) int64 {
	r := e.sendAs(kmsg.ListOffsets, 7, fields{"ReplicaID": -1, "IsolationLevel": isolation,
		"Topics": []fields{p.with([]fields{{"Partition": p.index, "Timestamp": -1}})}})
	return r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

func (e *episode) describeLog() {
	e.send(kmsg.DescribeProducers, fields{"Topics": e.somePartitions(nil)})
	e.send(kmsg.OffsetForLeaderEpoch, fields{"ReplicaID": -1, "Topics": e.somePartitions(func(topicPartition) fields {
		return fields{"CurrentLeaderEpoch": e.leaderEpoch(), "LeaderEpoch": pick(e, 0, 0, -1, 1)}
	})})
}
