package controller

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"maps"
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
// replicas are back, and elects the one with the longest log. It does not wait for a follower's
// replaced disk. Kafka elects the last leader, even if that has lost records.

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
	Epochs      [4]epochStart // that start in intact, possibly uncommitted batches; newest first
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
// wrote nothing. But if the log has records of that final epoch, the last leader's is an old copy.
func (l LogLength) divergesFrom(last LogLength) bool {
	return last.LastEpoch >= 0 && l.LastEpoch != l.LeaderEpoch-1 && slices.ContainsFunc(l.Epochs[:], func(e epochStart) bool {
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
	// Lengths are those of the partitions in Image.AwaitingLongest and Image.Displaced. They replace earlier ones.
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

// awaitsLongest reports whether p has no complete replica, and all of its replicas are back. It
// does not wait for a broker that was unregistered, unless that was the last leader: only an
// unclean election gives up its records.
//
// The same holds for a missing directory if isReplaced is true for its broker and the last leader is
// known. That replica is created anew only under a leader, so waiting for it would never end.
func (m *brokerTable) awaitsLongest(p *Partition, isReplaced func(broker int32) bool) bool {
	if p.Leader != noLeader || len(p.ISR)+len(p.ELR) > 0 || len(p.Replicas) <= 1 {
		return false
	}
	maySkipDisks := p.awaitsNoDisk() || slices.Contains(m.liveReplicas(p), p.lastServing())
	return !slices.ContainsFunc(p.Replicas, func(r int32) bool {
		if m.Broker(r) == nil {
			return r == p.lastServing()
		}
		isSkipped := maySkipDisks && m.Active(r) && isReplaced(r)
		return !m.isLive(p, r) && !isSkipped
	})
}

// isLive reports whether the broker of a replica is active and has its directory.
func (m *brokerTable) isLive(p *Partition, replica int32) bool {
	return m.Active(replica) && m.Broker(replica).hasOnlineDir(p.directoryOf(replica))
}

func (m *brokerTable) liveReplicas(p *Partition) []int32 {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(r int32) bool { return !m.isLive(p, r) })
}

// AwaitingLongest returns the partitions whose election may need the LogLength of a broker. An
// unclean one can be requested at any time.
func (m *Image) AwaitingLongest(broker int32) iter.Seq[PartitionID] {
	return func(yield func(PartitionID) bool) {
		for t := range m.Topics() {
			for n, p := range t.Partitions {
				if p.Leader == noLeader && len(p.Replicas) > 1 && slices.Contains(p.Replicas, broker) &&
					m.isLive(p, broker) && !yield(PartitionID{t.ID, int32(n)}) {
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
		change.mayEmptyISR = true
		if rec := change.buildRecord(); rec != nil {
			records = append(records, rec)
		}
	}
	return records
}

// electLongest elects leaders for the partitions in a report whose other replicas have reported too,
// or whose topic allows unclean elections.
func (c *Controller) electLongest(in Input, reported []LogLength) (records []Record) {
	if len(reported) == 0 {
		return nil
	}
	m, e := in.Image, c.elections(in.Image)
	seen, leftOut := map[PartitionID]bool{}, map[int32]bool{}
	for _, l := range reported {
		p := m.Partition(l.Topic, l.Partition)
		if p == nil || p.Leader != noLeader || seen[l.PartitionID] {
			continue
		}
		seen[l.PartitionID] = true
		change, live := e.newChange(l.PartitionID), m.liveReplicas(p)
		allBack := m.awaitsLongest(p, func(r int32) bool { return c.sessions[r].allDirsOnline })
		leader, silent := c.longestReplica(l.PartitionID, p, live)
		waits := !allBack || len(silent) > 0
		// After a recovery, the order in which the survivors start must not decide.
		if waits && change.election == electUnclean && (allBack || !p.isRecovered()) {
			leader, waits = c.longestLive(in, m.TopicByID(l.Topic), l.Partition)
		}
		if waits || leader == noLeader {
			continue
		}
		change.longest = leader
		if keeper := p.lastServing(); p.isRecovered() && slices.Contains(exclude(live, silent...), keeper) {
			change.isLongestComplete = c.sessions[keeper].lengths[l.PartitionID].Damaged == 0
		}
		if rec := change.buildRecord(); rec != nil {
			records = append(records, rec)
			for _, r := range exclude(p.Replicas, exclude(live, silent...)...) {
				leftOut[r] = true
			}
		}
	}
	if len(leftOut) > 0 {
		c.because("the longest available log leads; those of brokers %v are lost or offline, and may have had "+
			"more records", slices.Sorted(maps.Keys(leftOut)))
	}
	return records
}

// longestReplica returns the longest of the live replicas that have reported, or noLeader, and those
// that have not. Among equal replicas it prefers the last leader, as Kafka does, and then the first.
func (c *Controller) longestReplica(id PartitionID, p *Partition, live []int32) (longest int32, silent []int32) {
	lengthOf := func(r int32) (LogLength, bool) {
		l, ok := c.sessions[r].lengths[id]
		return l, ok && l.LeaderEpoch == p.LeaderEpoch
	}
	var most, last LogLength
	if i := slices.IndexFunc(p.LastELR, func(r int32) bool { return slices.Contains(live, r) }); i >= 0 {
		if l, ok := lengthOf(p.LastELR[i]); ok {
			last = l
		}
	}
	longest = noLeader
	for _, r := range live {
		switch l, ok := lengthOf(r); {
		case !ok:
			silent = append(silent, r)
		case l.divergesFrom(last):
		case longest == noLeader, l.isLonger(most), r == p.lastElected() && !most.isLonger(l):
			longest, most = r, l
		}
	}
	return longest, silent
}

// newChange starts a change of an existing partition, with the configuration of its topic.
func (e elections) newChange(id PartitionID) *partitionChange {
	topic := e.image.TopicByID(id.Topic)
	change := newPartitionChange(e.image, topic, id.Partition)
	change.election = electionOf(e.image, topic, e.defaults)
	change.minISR = minISROf(e.image, topic, e.defaults)
	return change
}
