package txn

import (
	"fmt"

	"weir/broker/internal/coordinator"
)

// Open is a transaction that a recovery of the cluster has left open in a partition. Brokers send it to each other as JSON.
type Open struct {
	Topic      string
	Partition  int32
	ProducerID int64
	Epoch      int16
	// AfterMs is when the partition's leader wrote the marker of the producer's previous transaction in this epoch, or -1
	// if there is none or it is unknown. AfterCommit is that marker's outcome.
	AfterMs     int64
	AfterCommit bool
	// MaxEarlier is an upper bound of the number of transactions in this epoch that had the partition before this one.
	MaxEarlier int64
	// Audit is set if the partition has lost nothing, but a coordinator may have.
	Audit bool `json:",omitempty"`
	// AfterLoss is set if the partition has lost records without a recovery of the whole cluster.
	AfterLoss bool `json:",omitempty"`
	// Kept is set if a recovery has kept a complete replica of the partition.
	Kept bool `json:",omitempty"`
}

// maxSkewMs is how far the clocks of a partition's leader and a coordinator may differ. More makes more outcomes ambiguous.
const maxSkewMs = 2000

// Fate is what a coordinator knows about an Open. The values are sent between brokers, and higher ones say more.
type Fate int8

// The fates of a transaction.
const (
	Untracked Fate = iota // no outcome is known, and no marker is known to belong to it
	Tracked               // the coordinator's next marker belongs to it
	Aborted
	Committed
)

// Verdict is the result of an Inquiry for one transaction.
type Verdict struct {
	Fate            Fate
	TransactionalID string // "" if the coordinator does not know the producer
	Ambiguous       bool   // it is Untracked because it could be one of several transactions
}

// Inquiry is a coordinator.Replayer that finds the fates of transactions in a partition of __transaction_state. A
// Machine cannot: it forgets an outcome when the producer restarts or begins its next transaction.
type Inquiry struct {
	Last int64 // the offset of the last record that the verdicts depend on, or -1
	Err  error // the verdicts are incomplete
	// HasGap must be set before the first record if the log has continued from a replica that was behind.
	HasGap bool
	// IsKept must be set before the first record if the last recovery has kept a complete replica of the log.
	IsKept bool
	// GapBefore must be set before the first record. The log may lack the newest records of the producer ids below it,
	// so that their last state does not show which transaction is open.
	GapBefore int64

	recoveredEpoch int32
	reachesMs      int64 // the log has lost nothing before this time
	searches       []search
	byProducer     map[int64][]int
	scratch        []partition
}

// NewInquiry returns an inquiry that has seen no record. Leader epochs below recoveredEpoch predate the recovery.
func NewInquiry(open []Open, recoveredEpoch int32) *Inquiry {
	q := &Inquiry{Last: -1, recoveredEpoch: recoveredEpoch, searches: make([]search, len(open)), byProducer: map[int64][]int{}}
	for i, o := range open {
		q.searches[i].Open = o
		q.byProducer[o.ProducerID] = append(q.byProducer[o.ProducerID], i)
	}
	return q
}

// Record implements coordinator.Replayer.
func (q *Inquiry) Record(at coordinator.Position, r coordinator.Record) {
	id, err := decodeKey(r.Key)
	if err != nil || r.Value == nil {
		return // it has no transaction
	}
	v, err := decodeValue(r.Value, q.scratch[:0], func(topic []byte) string { return string(topic) })
	if err != nil {
		q.Skipped(at.Offset, err)
		return
	}
	q.scratch = v.partitions
	old := at.LeaderEpoch < q.recoveredEpoch
	if old {
		q.reachesMs = max(q.reachesMs, v.updatedAt)
	}
	for _, i := range q.byProducer[v.producerID] {
		s := &q.searches[i]
		if s.id == "" {
			s.id, s.compacted = string(id), s.mayPrecede(&v)
		}
		s.whole = s.AfterLoss && !q.HasGap
		if q.audits(s.Open) {
			q.Last, s.byEpoch = at.Offset, Untracked
			if (v.state == ongoing || v.state.isPreparing()) && v.epoch >= s.Epoch && v.hasPartition(partition{s.Topic, s.Partition}) {
				s.byEpoch = Tracked
			}
		} else if s.byEpoch <= Tracked {
			q.Last = at.Offset
			if !old && v.state == prepareAbort {
				continue // its marker is yet to come, so the transaction is as tracked as before
			}
			s.matchEpoch(&v)
			s.collect(&v, old || s.whole)
		}
	}
}

// audits reports whether neither log has lost records of a producer, so that only its current state matters.
func (q *Inquiry) audits(o Open) bool {
	if o.Audit {
		return o.ProducerID >= q.GapBefore
	}
	return o.Kept && q.IsKept
}

// Verdicts returns the results in the order of the transactions, once the whole log has been read.
func (q *Inquiry) Verdicts() []Verdict {
	all := make([]Verdict, len(q.searches))
	for i := range q.searches {
		all[i] = q.searches[i].verdict(q.reachesMs)
	}
	return all
}

// search follows the records of one producer.
//
// With transaction version 2, the epoch identifies a transaction. With version 1, an epoch has many, so the search collects
// the candidates: all that could be the open one, including those that compaction or the restore has removed from the
// log. There is a fate only if all candidates have it.
type search struct {
	Open
	id    string
	whole bool // the log has lost no record of the producer, except by compaction

	byEpoch  Fate // Untracked unless the producer uses version 2
	version1 bool // the producer has ended a transaction without ending the epoch
	version2 bool // the producer has got the epoch by ending a transaction

	committed, aborted bool  // a candidate has this outcome
	compacted          bool  // compaction may have removed a candidate
	count              int64 // of the epoch's transactions that have the partition; the next fields describe the last of them
	current            bool  // it is undecided
	candidate          bool
	ending             bool // its markers are being written
	previous           bool // the partition's previous marker could be its marker
	epochEnded         bool // before the recovery
}

// mayPrecede reports whether the open transaction could precede the producer's first record in the log. Compaction
// removes only a key's oldest records, so none is missing after that one.
func (s *search) mayPrecede(first *value) bool {
	if first.epoch < s.Epoch || first.epoch == s.Epoch && (first.state == empty || first.state != ongoing && first.clientVersion >= 2) {
		return false
	}
	until := first.updatedAt
	if first.state == ongoing || first.state.isPreparing() {
		until = first.startedAt
	}
	return s.AfterMs < 0 || until >= s.AfterMs-maxSkewMs
}

// matchEpoch finds the fate of a transaction of version 2. An abort does not prove that version, because a coordinator also
// uses it to fence producers of version 1.
func (s *search) matchEpoch(v *value) {
	decided, same, next := v.state != empty && v.state != ongoing, v.epoch == s.Epoch, int(v.epoch) == int(s.Epoch)+1
	switch {
	case s.version1:
	case same && decided && v.clientVersion < 2:
		s.version1, s.byEpoch = true, Untracked
	case same && decided:
		s.version2 = true
	case same && v.state == ongoing && (s.version2 || v.clientVersion >= 2) && v.hasPartition(partition{s.Topic, s.Partition}):
		s.byEpoch = Tracked
	case next && decided && v.commits() && v.clientVersion >= 2:
		s.byEpoch = Committed
	case next && decided && !v.commits() && s.byEpoch == Tracked:
		s.byEpoch = Aborted
	}
}

func (v *value) commits() bool { return v.state == prepareCommit || v.state == completeCommit }

// collect finds the candidates. A marker is written between its transaction's decision and completion, and the open
// transaction is the next one with the partition. A record that is not old, but from after the recovery, says nothing
// about what was lost: it can only decide the current transaction.
func (s *search) collect(v *value, old bool) {
	if s.ending && old && v.updatedAt < s.AfterMs-maxSkewMs {
		s.previous = false
	}
	s.ending = false
	s.epochEnded = s.epochEnded || old && v.epoch > s.Epoch
	active := v.state == ongoing || v.state.isPreparing() && v.clientVersion < 2
	if old && active && !s.current && v.epoch == s.Epoch && v.hasPartition(partition{s.Topic, s.Partition}) {
		s.current, s.candidate, s.previous = true, s.nextIsCandidate(), false
		s.count++
	}
	if s.current && v.state != ongoing {
		s.current, s.ending = false, true
		s.committed = s.committed || s.candidate && v.commits()
		s.aborted = s.aborted || s.candidate && !v.commits()
		s.previous = old && v.commits() == s.AfterCommit && v.updatedAt <= s.AfterMs+maxSkewMs
	}
}

func (s *search) nextIsCandidate() bool {
	return s.count <= s.MaxEarlier && (s.AfterMs < 0 || s.previous)
}

func (s *search) verdict(reachesMs int64) Verdict {
	v := Verdict{Fate: s.byEpoch, TransactionalID: s.id}
	if v.Fate != Untracked {
		return v
	}
	// The restore may have removed the open transaction from the log, or even the previous one.
	lost := !s.whole && !s.epochEnded && (s.nextIsCandidate() || s.count <= s.MaxEarlier && reachesMs <= s.AfterMs+maxSkewMs)
	fates := 0
	for fate, possible := range [...]bool{Tracked: s.current && s.candidate, Aborted: s.aborted, Committed: s.committed} {
		if possible {
			v.Fate = Fate(fate)
			fates++
		}
	}
	if fates > 1 || fates == 1 && (lost || s.compacted) {
		v.Fate, v.Ambiguous = Untracked, true
	}
	return v
}

// Marker implements coordinator.Replayer. The topic contains no transactions.
func (q *Inquiry) Marker(coordinator.Position, bool) {}

// Skipped implements coordinator.Replayer.
func (q *Inquiry) Skipped(offset int64, err error) {
	q.Err = fmt.Errorf("cannot decode offset %d: %w", offset, err)
}
