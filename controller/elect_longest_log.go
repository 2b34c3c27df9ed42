package controller

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// A replica is complete if it is in the ISR or the ELR of its partition: it has every committed
// record. A broker that starts withdraws that claim for its damaged logs before it is unfenced. A
// partition without a complete replica waits until all replicas are back, and the longest one
// leads. So no replica has to truncate records that the leader has merely lost.
//
// Differs from Kafka: a partition without in-sync or eligible replicas waits until all of its
// replicas are back, and elects the one with the longest log. Kafka elects the last leader, even if
// that has lost records.

// LogReports is the feature with which a broker registers if its heartbeats contain a LogReport. It
// is never finalized, because it needs no new records. If a broker without it has a replica of a
// partition, the last leader is elected instead of the longest replica, as in Kafka.
var LogReports = FeatureRange{Name: "weir.log.reports", Min: 0, Max: 1}

// PartitionID identifies a partition.
type PartitionID struct {
	Topic     protocol.UUID
	Partition int32
}

// LogLength is the length of a replica's log while its partition has no leader.
type LogLength struct {
	PartitionID
	LeaderEpoch int32         // of the partition; without a leader, the log does not change
	LastEpoch   int32         // of the last intact batch; -1 without one
	End         int64         // the offset after that batch
	Damaged     int64         // the number of offsets that are known to be unreadable
	Epochs      [4]epochStart // of the intact batches, newest first
}

type epochStart struct {
	Epoch int32
	Start int64
}

// AddEpoch adds the next leader epoch of the log, unless it starts at or after End.
func (l *LogLength) AddEpoch(epoch int32, start int64) {
	if start < l.End {
		copy(l.Epochs[1:], l.Epochs[:])
		l.Epochs[0] = epochStart{epoch, start}
	}
}

// divergesFrom reports whether the log has records of a newer epoch where the last leader has older
// ones. Those were never committed, and the last leader's may have been, in an epoch in which it
// wrote nothing.
func (l LogLength) divergesFrom(last LogLength) bool {
	return last.LastEpoch >= 0 && slices.ContainsFunc(l.Epochs[:], func(e epochStart) bool {
		return e.Epoch > last.LastEpoch && e.Start < last.End
	})
}

// isLonger compares where two logs end, because that decides which of them would be truncated.
func (l LogLength) isLonger(than LogLength) bool {
	epochs := 0
	if l.LastEpoch >= 0 && than.LastEpoch >= 0 { // retention may have emptied the longer log
		epochs = cmp.Compare(l.LastEpoch, than.LastEpoch)
	}
	return cmp.Or(epochs, cmp.Compare(l.End, than.End), cmp.Compare(than.Damaged, l.Damaged)) > 0
}

// LogReport is what a broker's heartbeat says about its logs.
type LogReport struct {
	// Incomplete are replicas that may have lost committed records. The broker repeats them until
	// it is unfenced.
	Incomplete []PartitionID
	// Lengths are those of the partitions in Image.AwaitingLongest. They replace earlier ones.
	Lengths []LogLength
}

// AddTo adds the report to a heartbeat, unless it is empty.
func (r LogReport) AddTo(q *kmsg.BrokerHeartbeatRequest) {
	if len(r.Incomplete)+len(r.Lengths) == 0 {
		return
	}
	var b bytes.Buffer
	// Writing values of a fixed size to a buffer cannot fail.
	_ = binary.Write(&b, binary.BigEndian, [2]uint32{uint32(len(r.Incomplete)), uint32(len(r.Lengths))})
	_ = binary.Write(&b, binary.BigEndian, r.Incomplete)
	_ = binary.Write(&b, binary.BigEndian, r.Lengths)
	q.UnknownTags.Set(protocol.LogReportTag, b.Bytes())
}

// logReportOf returns the report in a heartbeat. ok is false if it is malformed.
func logReportOf(q *kmsg.BrokerHeartbeatRequest) (r LogReport, ok bool) {
	ok = true
	q.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag != protocol.LogReportTag {
			return
		}
		in := bytes.NewReader(b)
		var n [2]uint32
		ok = binary.Read(in, binary.BigEndian, &n) == nil && int64(in.Len()) ==
			int64(n[0])*int64(binary.Size(PartitionID{}))+int64(n[1])*int64(binary.Size(LogLength{}))
		if ok {
			r = LogReport{make([]PartitionID, n[0]), make([]LogLength, n[1])}
			ok = binary.Read(in, binary.BigEndian, r.Incomplete) == nil &&
				binary.Read(in, binary.BigEndian, r.Lengths) == nil
		}
	})
	return r, ok
}

// CountsAsComplete reports whether the replica on a broker can be elected without regard to the
// other replicas.
func (p *Partition) CountsAsComplete(broker int32) bool {
	return slices.Contains(p.ISR, broker) || slices.Contains(p.ELR, broker)
}

// comparesLogs reports whether p gets its longest replica as the leader if none is complete.
func (m *brokerTable) comparesLogs(p *Partition) bool {
	return len(p.Replicas) > 1 && !slices.ContainsFunc(p.Replicas, func(r int32) bool {
		b := m.Broker(r)
		if b == nil {
			return false
		}
		_, reports := b.feature(LogReports.Name)
		return !reports
	})
}

// awaitsLongest reports whether p has no complete replica, and all of its replicas are back. It
// does not wait for a broker that was unregistered, unless that was the last leader: only an
// unclean election gives up its records.
func (m *brokerTable) awaitsLongest(p *Partition) bool {
	if p.Leader != noLeader || len(p.ISR)+len(p.ELR) > 0 || !m.comparesLogs(p) {
		return false
	}
	return !slices.ContainsFunc(p.Replicas, func(r int32) bool {
		b := m.Broker(r)
		if b == nil {
			return slices.Contains(p.LastELR, r)
		}
		return !m.Active(r) || !b.hasOnlineDir(p.directoryOf(r))
	})
}

// AwaitingLongest returns the partitions whose election waits for the LogLength of a broker.
func (m *Image) AwaitingLongest(broker int32) iter.Seq[PartitionID] {
	return func(yield func(PartitionID) bool) {
		for t := range m.Topics() {
			for n, p := range t.Partitions {
				if m.awaitsLongest(p) && slices.Contains(p.Replicas, broker) &&
					!yield(PartitionID{t.ID, int32(n)}) {
					return
				}
			}
		}
	}
}

// dropIncomplete removes replicas of a fenced broker from the ISR and the ELR.
func (e elections) dropIncomplete(b *Broker, ids []PartitionID) (records []Record) {
	seen := map[PartitionID]bool{}
	for _, id := range ids {
		p := e.image.Partition(id.Topic, id.Partition)
		if p == nil || len(p.Replicas) == 1 || !p.CountsAsComplete(b.ID) || seen[id] {
			continue
		}
		seen[id] = true
		change := e.newChange(id)
		change.unclean = []int32{b.ID}
		change.isr = exclude(p.ISR, b.ID)
		change.mayEmptyISR = e.image.comparesLogs(p)
		if rec := change.buildRecord(); rec != nil {
			records = append(records, rec)
		}
	}
	return records
}

// electLongest elects leaders for the partitions in a report whose other replicas have
// reported too. Among equal replicas it prefers the last leader, as Kafka does, and then the first.
func (c *Controller) electLongest(m *Image, reported []LogLength) (records []Record) {
	if len(reported) == 0 {
		return nil
	}
	e := c.elections(m)
	seen := map[PartitionID]bool{}
	for _, l := range reported {
		p := m.Partition(l.Topic, l.Partition)
		if p == nil || !m.awaitsLongest(p) || seen[l.PartitionID] {
			continue
		}
		seen[l.PartitionID] = true
		change := e.newChange(l.PartitionID)
		if change.longest = c.longestReplica(l.PartitionID, p); change.longest == noLeader {
			continue
		}
		if rec := change.buildRecord(); rec != nil {
			records = append(records, rec)
		}
	}
	return records
}

// longestReplica returns noLeader if a registered broker has not reported its length.
func (c *Controller) longestReplica(id PartitionID, p *Partition) int32 {
	longest := noLeader
	var most, last LogLength
	if len(p.LastELR) == 1 && c.sessions[p.LastELR[0]] != nil {
		last = c.sessions[p.LastELR[0]].lengths[id]
	}
	for _, r := range p.Replicas {
		s := c.sessions[r]
		if s == nil {
			continue
		}
		l, ok := s.lengths[id]
		if !ok || l.LeaderEpoch != p.LeaderEpoch {
			return noLeader
		}
		if !l.divergesFrom(last) && (longest == noLeader || l.isLonger(most) ||
			slices.Contains(p.LastELR, r) && !most.isLonger(l)) {
			longest, most = r, l
		}
	}
	return longest
}

// newChange starts a change of an existing partition, with the configuration of its topic.
func (e elections) newChange(id PartitionID) *partitionChange {
	topic := e.image.TopicByID(id.Topic)
	change := newPartitionChange(e.image, topic, id.Partition)
	change.election = electionOf(e.image, topic, e.defaults)
	change.minISR = minISROf(e.image, topic, e.defaults)
	return change
}
