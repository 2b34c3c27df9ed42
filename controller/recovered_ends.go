package controller

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/protocol"
)

// After a recovery, the logs of the coordinators can be newer than the partitions that they describe
// (decision 0035). The metadata therefore says where each recovery has left each partition:
//
//  1. The recovery stores the partition's next leader epoch. Exactly the batches with lower epochs predate it.
//  2. The partition's leader reports the offset at which those batches end. It reads that from its leader epochs, so
//     writes need not wait. The first report is final.
//  3. The leader reports the partition as settled once no transaction from before that offset is open.
//
// A recovery stores an end for all partitions, or for none if it only replaces the voters.

// RecoveryVersion is the feature of these records, and of the call with which leaders ask for the outcome of
// transactions. A recovery finalizes it.
const RecoveryVersion = "weir.recovery.version"

// RecoveryConfig is the private type of the resources that store a RecoveredPartition.
const RecoveryConfig int8 = 103

// The keys of such a resource that are not the term of a recovery.
const (
	unsettledKey = "unsettled"
	auditKey     = "audit"
	lossPrefix   = "loss" // followed by Loss.Number
)

// The words that can follow the numbers of an end.
const (
	keptField   = "kept"
	intactField = "intact"
)

// txnTopic stores the state of the transaction coordinators.
const txnTopic = "__transaction_state"

// SkipsBefore returns how often recoveries have skipped a partition's leader epochs before one of them.
func SkipsBefore(leaderEpoch int32) int32 { return leaderEpoch / recoveryEpochs }

// RecoveredEnd is where one recovery has left a partition.
type RecoveredEnd struct {
	Term  int32 // identifies the recovery; 0 for a loss
	Epoch int32 // no leader before the recovery had this epoch, and none after it has a lower one
	End   int64 // -1 until a leader has reported it
	Loss  Loss  `json:"-"`
	// Kept is set if an automatic recovery has kept a replica that was complete according to the surviving metadata. All such
	// logs fit each other. Intact is set if, besides, no lost replica can have accepted further records.
	Kept, Intact bool `json:"-"`
}

// IsLoss reports whether lost.data.policy has caused the end, and not a recovery of the whole cluster.
func (e RecoveredEnd) IsLoss() bool { return e.Loss.Number > 0 }

// RecoveredPartition is what the metadata knows about the recoveries of a partition.
type RecoveredPartition struct {
	ID        PartitionID
	Ends      []RecoveredEnd // oldest first
	Unsettled bool           // an end is unknown, or a transaction from before the last recovery may be open
	// Audit is a metadata offset at which the partition may have had an open transaction that no coordinator tracks, or 0.
	Audit int64 `json:",omitempty"`
	// FirstProducerID is the first producer id since a partition of __transaction_state has last gone back in time, or 0.
	FirstProducerID int64 `json:"-"`
}

// Last returns the newest end, or the zero value.
func (p RecoveredPartition) Last() RecoveredEnd {
	if len(p.Ends) == 0 {
		return RecoveredEnd{}
	}
	return p.Ends[len(p.Ends)-1]
}

func recoveredName(id PartitionID) string {
	return id.Topic.String() + ":" + strconv.Itoa(int(id.Partition))
}

func parseRecoveredName(name string) PartitionID {
	topic, number, _ := strings.Cut(name, ":")
	id, _ := protocol.ParseUUID(topic) // the zero id matches no topic
	n, _ := strconv.ParseInt(number, 10, 32)
	return PartitionID{id, int32(n)}
}

func (e RecoveredEnd) key() string {
	if e.IsLoss() {
		return lossPrefix + decimal(e.Loss.Number)
	}
	return decimal(e.Term)
}

func (e RecoveredEnd) record(id PartitionID) Record {
	value := fmt.Sprint(e.Epoch, e.End)
	if e.IsLoss() {
		value = fmt.Sprint(e.Epoch, e.End, e.Loss.Batch, e.Loss.AtMs, e.Loss.Partly)
	}
	if e.Kept {
		value += " " + keptField
	}
	if e.Intact {
		value += " " + intactField
	}
	return &ConfigRecord{RecoveryConfig, recoveredName(id), e.key(), &value}
}

func parseEnd(key, value string) (e RecoveredEnd, ok bool) {
	key, isLoss := strings.CutPrefix(key, lossPrefix)
	fields := strings.Fields(value)
	if ok = len(fields) >= 5 || len(fields) >= 2 && !isLoss; !ok {
		return e, false
	}
	number := func(s string, bits int) int64 {
		n, err := strconv.ParseInt(s, 10, bits)
		ok = ok && err == nil
		return n
	}
	e.Epoch, e.End = int32(number(fields[0], 32)), number(fields[1], 64)
	if isLoss {
		e.Loss = Loss{number(fields[2], 64), number(fields[3], 64), int32(number(key, 32)), fields[4] == "true"}
	} else {
		e.Term = int32(number(key, 32))
		e.Kept, e.Intact = slices.Contains(fields, keptField), slices.Contains(fields, intactField)
	}
	return e, ok
}

// unsettle returns the records with which a recovery begins a partition's next leader epoch.
func unsettle(id PartitionID, e RecoveredEnd) []Record {
	e.End = -1
	return []Record{&ConfigRecord{RecoveryConfig, recoveredName(id), unsettledKey, new("true")}, e.record(id)}
}

// recoveryNumber returns the record that sets a partition's Audit or FirstProducerID.
func recoveryNumber(id PartitionID, key string, n int64) Record {
	return &ConfigRecord{RecoveryConfig, recoveredName(id), key, new(strconv.FormatInt(n, 10))}
}

// Recovered returns the recoveries of a partition.
func (m *Image) Recovered(id PartitionID) RecoveredPartition {
	p := RecoveredPartition{ID: id}
	if m.Feature(RecoveryVersion) == 0 {
		return p
	}
	for key, value := range m.Config(RecoveryConfig, recoveredName(id)) {
		switch key {
		case unsettledKey:
			p.Unsettled = true
		case auditKey:
			p.Audit, _ = strconv.ParseInt(value, 10, 64)
		case producerIDKey:
			p.FirstProducerID, _ = strconv.ParseInt(value, 10, 64)
		default:
			if e, ok := parseEnd(key, value); ok {
				p.Ends = append(p.Ends, e)
			}
		}
	}
	p.Unsettled = p.Unsettled && len(p.Ends) > 0
	slices.SortFunc(p.Ends, func(a, b RecoveredEnd) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Loss.Number, b.Loss.Number))
	})
	return p
}

// Unsettled iterates over the existing partitions that are not settled, or need an audit.
func (m *Image) Unsettled() iter.Seq[RecoveredPartition] {
	return func(yield func(RecoveredPartition) bool) {
		for r, set := range m.configs.entriesFrom(Resource{Type: RecoveryConfig}) {
			if r.Type != RecoveryConfig {
				return
			}
			if set[unsettledKey] == "" && set[auditKey] == "" {
				continue
			}
			if p := m.Recovered(parseRecoveredName(r.Name)); (p.Unsettled || p.Audit != 0) &&
				m.Partition(p.ID.Topic, p.ID.Partition) != nil && !yield(p) {
				return
			}
		}
	}
}

// Limit returns the highest valid position in the partition id, for a position that a coordinator has stored in its own
// partition in a leader epoch. That is the lowest end of any recovery since. known is false until leaders have reported them.
func (m *Image) Limit(own RecoveredPartition, epoch int32, id PartitionID) (end int64, known bool) {
	end = min(m.recoveryLimit(own, epoch, id), m.lossLimit(own.ID, epoch, id))
	return end, end >= 0
}

// HasLost reports whether the partition id may have lost records since a leader epoch of a coordinator's own partition.
func (m *Image) HasLost(own RecoveredPartition, epoch int32, id PartitionID) bool {
	isLater := func(e RecoveredEnd) bool {
		return slices.ContainsFunc(own.Ends, func(o RecoveredEnd) bool { return o.Term == e.Term && epoch < o.Epoch })
	}
	return m.lossLimit(own.ID, epoch, id) != math.MaxInt64 ||
		slices.ContainsFunc(m.Recovered(id).Ends, func(e RecoveredEnd) bool { return !e.IsLoss() && !e.Intact && isLater(e) })
}

// recoveryLimit is Limit for the recoveries of the whole cluster. It returns -1 while an end is unknown.
func (m *Image) recoveryLimit(own RecoveredPartition, epoch int32, id PartitionID) int64 {
	next := slices.IndexFunc(own.Ends, func(e RecoveredEnd) bool { return !e.IsLoss() && epoch < e.Epoch })
	p := m.Partition(id.Topic, id.Partition)
	if next < 0 || p == nil || m.Feature(RecoveryVersion) == 0 { // own may be from before the feature was disabled
		return math.MaxInt64
	}
	ends := m.Recovered(id).Ends
	from := slices.IndexFunc(ends, func(e RecoveredEnd) bool { return e.Term == own.Ends[next].Term })
	if from < 0 { // the recovered metadata lacked the partition, and it was created again
		return 0
	}
	end := slices.MinFunc(ends[from:], func(a, b RecoveredEnd) int { return cmp.Compare(a.End, b.End) }).End
	// The recovery has unregistered all replicas, so the partition can only continue empty, or from its remote log. Waiting
	// for that would stop the consumers of the other partitions too.
	isLost := !slices.ContainsFunc(p.Replicas, func(r int32) bool { return m.Broker(r) != nil })
	if end < 0 && isLost && !m.isTiered(id.Topic) {
		return 0
	}
	return end
}

// EndReport is what the leader of an unsettled partition has found in its log.
type EndReport struct {
	RecoveredPartition
	LeaderEpoch int32
	Audited     bool `json:",omitempty"` // no transaction from before Audit is open
}

// ReportEnds returns the request with which a broker stores reports. The controller ignores those of deposed leaders.
func ReportEnds(reports []EndReport) kmsg.Request {
	q := kmsg.NewPtrAlterPartitionRequest()
	q.Version = q.MaxVersion()
	tagged.SetJSON(&q.UnknownTags, protocol.RecoveryTag, reports)
	return q
}

func storeEnds(m *Image, reports []EndReport) (records []Record) {
	for _, r := range reports {
		stored, p := m.Recovered(r.ID), m.Partition(r.ID.Topic, r.ID.Partition)
		if p == nil || p.LeaderEpoch != r.LeaderEpoch {
			continue
		}
		if r.Audited && r.Audit == stored.Audit {
			records = append(records, &ConfigRecord{RecoveryConfig, recoveredName(r.ID), auditKey, nil})
		}
		if !stored.Unsettled || len(stored.Ends) != len(r.Ends) {
			continue
		}
		for i, e := range stored.Ends {
			if e.End < 0 {
				e.End = r.Ends[i].End
				records = append(records, e.record(r.ID))
			}
		}
		if !r.Unsettled {
			records = append(records, &ConfigRecord{RecoveryConfig, recoveredName(r.ID), unsettledKey, nil})
		}
	}
	return records
}
