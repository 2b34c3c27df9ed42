package controller

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/protocol"
)

// An election by lost.data.policy is a recovery of single partitions, and is stored like one (recovered_ends.go). The rest
// of the cluster keeps running, so its batch also does this:
//
//  1. It begins a new leader epoch in each partition of a coordinator, and stores those epochs with the topic that has
//     lost records. Exactly the positions and transactions with lower epochs predate the loss.
//  2. If __transaction_state has lost records, it asks for an audit of the open transactions of all partitions.
//  3. If a log has gone back in time, transactional ids get new producer ids, as after a recovery. If it is a log of
//     __transaction_state, its coordinator rejects the old ones.
//
// Differs from Kafka: if a partition continues without lost records (lost.data.policy), commits beyond its end are
// limited to that end, and its open transactions are aborted. Kafka keeps the commits, so groups can skip new records, and
// commits what is left of the transactions.

// lossLevel is the level of RecoveryVersion with losses. At level 1, each end belongs to a recovery of all partitions.
const lossLevel = 2

// keptLosses bounds the losses of a partition. The oldest is merged into the next, which can only lower a limit.
const keptLosses = 4

// Loss describes the election that has caused a RecoveredEnd.
type Loss struct {
	Batch  int64 // the metadata offset at which it was decided
	AtMs   int64
	Number int32 // counts the partition's losses from 1
	Partly bool
}

// EmptiedPartition is a partition that lost.data.policy has restarted.
type EmptiedPartition struct {
	ID     PartitionID
	AtMs   int64 // of the latest time
	Partly bool  // it has continued with the records of a replica that may not have had all
}

// Emptied iterates over the existing partitions that lost.data.policy has restarted, by topic name and number.
// A loss before the last reset concerns an earlier topic with the same id, unless the reset has kept the topic.
func (m *Image) Emptied() iter.Seq[EmptiedPartition] {
	return func(yield func(EmptiedPartition) bool) {
		reset := m.resetState()
		for t := range m.Topics() {
			isKept := IsKeptByReset(t.Name)
			for n := range t.Partitions {
				id := PartitionID{t.ID, int32(n)}
				l := m.LastLoss(id)
				if l.Number > 0 && (isKept || reset.count == 0 || l.Batch > reset.offset) && !yield(EmptiedPartition{id, l.AtMs, l.Partly}) {
					return
				}
			}
		}
	}
}

// Losses returns the ends at which lost.data.policy has restarted a partition, oldest first. They outlive the topic,
// because its deletion does not cover the records on a volume that was missing.
func (m *Image) Losses(id PartitionID) []RecoveredEnd {
	if m.Feature(RecoveryVersion) < lossLevel {
		return nil
	}
	return slices.DeleteFunc(m.Recovered(id).Ends, func(e RecoveredEnd) bool { return !e.IsLoss() })
}

func isLossKey(key string) bool { return strings.HasPrefix(key, lossPrefix) }

func hasLoss(set map[string]string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(set)), isLossKey)
}

// LateLimit returns the highest valid position after a record of a leader epoch, by the losses since a time.
// known is false until leaders have reported their ends.
func (m *Image) LateLimit(id PartitionID, epoch int32, sinceMs int64) (end int64, known bool) {
	end = math.MaxInt64
	for _, e := range m.Losses(id) {
		if epoch < e.Epoch && e.Loss.AtMs >= sinceMs {
			end = min(end, e.End)
		}
	}
	return end, end >= 0
}

// LastLoss returns the zero value if a partition has had no loss.
func (m *Image) LastLoss(id PartitionID) Loss {
	if losses := m.Losses(id); len(losses) > 0 {
		return losses[len(losses)-1].Loss
	}
	return Loss{}
}

// LastRecovery describes the last recovery that may have lost records, for the schema registry, which then skips ids. Each
// loss in its default topic counts as one.
func (m *Image) LastRecovery() protocol.LastRecovery {
	r := m.configTable.LastRecovery()
	if t := m.Topic("_schemas"); t != nil {
		loss := m.LastLoss(PartitionID{Topic: t.ID})
		r.Number, r.ID = r.Number+loss.Number, r.ID+uint64(loss.AtMs)
	}
	return r
}

// epochsKey is the key of a coordinator topic's first epochs after a loss. Its resource is named by the other topic's id.
func epochsKey(batch int64, coordinator protocol.UUID) string {
	return strconv.FormatInt(batch, 10) + " " + coordinator.String()
}

// lossLimit is Limit for losses. It returns -1 while an end is unknown.
func (m *Image) lossLimit(own PartitionID, epoch int32, id PartitionID) int64 {
	end := int64(math.MaxInt64)
	for _, e := range m.Losses(id) {
		epochs := strings.Fields(m.Config(RecoveryConfig, id.Topic.String())[epochsKey(e.Loss.Batch, own.Topic)])
		if int(own.Partition) >= len(epochs) {
			continue // the coordinator's partition is newer than the loss
		}
		if first, _ := strconv.Atoi(epochs[own.Partition]); int(epoch) < first {
			end = min(end, e.End)
		}
	}
	return end
}

// lossRecords returns the records that precede the elections of emptied partitions. Any prefix of them is harmless.
func (m *Image) lossRecords(emptied []EmptiedPartition) (records []Record) {
	if m.Feature(RecoveryVersion) < lossLevel {
		records = append(records, &FeatureLevelRecord{Name: RecoveryVersion, Level: lossLevel})
	}
	changes, epochs := m.nextCoordinatorEpochs()
	records = append(records, changes...)
	seen := map[protocol.UUID]bool{}
	for _, p := range emptied {
		if !seen[p.ID.Topic] {
			seen[p.ID.Topic] = true
			records = append(records, m.storeEpochs(m.TopicByID(p.ID.Topic), epochs)...)
		}
		records = append(records, m.addLoss(p)...)
	}
	txns := m.Topic(txnTopic)
	if txns != nil && slices.ContainsFunc(emptied, func(p EmptiedPartition) bool { return p.Partly }) {
		records = append(records, &ConfigRecord{HistoryConfig, recoveryName, producerIDKey, new(fmt.Sprint(m.NextProducerID()))})
	}
	for _, p := range emptied {
		if txns != nil && p.ID.Topic == txns.ID && p.Partly {
			records = append(records, recoveryNumber(p.ID, producerIDKey, m.NextProducerID()))
		}
	}
	if txns != nil && seen[txns.ID] {
		records = append(records, m.auditAll()...)
	}
	return records
}

// auditAll returns the records that make each partition abort the open transactions that no coordinator tracks.
func (m *Image) auditAll() (records []Record) {
	for t := range m.Topics() {
		for n := range t.Partitions {
			records = append(records, recoveryNumber(PartitionID{t.ID, int32(n)}, auditKey, m.Offset))
		}
	}
	return records
}

// nextCoordinatorEpochs returns the records that end the current epochs, and the next epochs by their epochsKey.
func (m *Image) nextCoordinatorEpochs() (records []Record, epochs map[string]string) {
	epochs = map[string]string{}
	for _, t := range []*Topic{m.Topic("__consumer_offsets"), m.Topic("__share_group_state"), m.Topic(txnTopic)} {
		if t == nil {
			continue
		}
		var next []string
		for n, p := range t.Partitions {
			next = append(next, decimal(p.LeaderEpoch+1))
			if p.Leader != noLeader {
				records = append(records, &PartitionChangeRecord{TopicID: t.ID, PartitionID: int32(n), Leader: p.Leader, LeaderRecoveryState: -1})
			}
		}
		epochs[epochsKey(m.Offset, t.ID)] = strings.Join(next, " ")
	}
	return records, epochs
}

// storeEpochs adds epochs to a topic, and removes those to which none of its losses refers.
func (m *Image) storeEpochs(t *Topic, epochs map[string]string) (records []Record) {
	name, used := t.ID.String(), map[string]bool{}
	for n := range t.Partitions {
		for _, e := range m.Losses(PartitionID{t.ID, int32(n)}) {
			used[fmt.Sprint(e.Loss.Batch)] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.Config(RecoveryConfig, name))) {
		if batch, _, _ := strings.Cut(key, " "); !used[batch] {
			records = append(records, &ConfigRecord{RecoveryConfig, name, key, nil})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(epochs)) {
		records = append(records, &ConfigRecord{RecoveryConfig, name, key, new(epochs[key])})
	}
	return records
}

func (m *Image) addLoss(p EmptiedPartition) (records []Record) {
	if old := m.Losses(p.ID); len(old) >= keptLosses {
		old[1].End = min(old[0].End, old[1].End)
		records = []Record{old[1].record(p.ID), &ConfigRecord{RecoveryConfig, recoveredName(p.ID), old[0].key(), nil}}
	}
	return append(records, unsettle(p.ID, RecoveredEnd{
		Epoch: m.Partition(p.ID.Topic, p.ID.Partition).LeaderEpoch + 1,
		Loss:  Loss{m.Offset, p.AtMs, m.LastLoss(p.ID).Number + 1, p.Partly},
	})...)
}
