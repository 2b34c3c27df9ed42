package txn

import "slices"

// Losses tells a machine which logs have lost records, so that no commit succeeds with a part of its transaction:
//
//  1. An ongoing transaction is aborted, and its producer fenced, if one of its partitions has lost records since its
//     last record.
//  2. If the coordinator's own log has lost records, a producer may have begun transactions, added partitions or got
//     epochs that the log lacks. No epoch is known to fence it, so its producer id is rejected until InitProducerId has
//     replaced it, and its ongoing transaction is aborted.
//  3. Its commit of version 1 may have been completed long ago, so that the markers would commit a later transaction. After
//     a recovery, the partitions hold them back. After a loss they do not, so they get none, and ask for the outcome.
//
// The first two follow from the log and the metadata, so a transaction can no longer commit even before its abort is written.
type Losses struct {
	// FirstProducerID is the first producer id after the last loss in the coordinator's log, or 0.
	FirstProducerID int64
	// HasGap is set if that loss was not part of a recovery.
	HasGap bool
	// HasLost reports whether a partition may have lost records since a leader epoch of the coordinator's partition.
	// Each loss begins a new epoch. It must be set if FirstProducerID is.
	HasLost func(epoch int32, topic string, partition int32) bool
	// OnAbort gets each transactional id whose transaction these rules abort. It must be set if HasLost is.
	OnAbort func(id string)
}

// SetLosses must be called before the first record.
func (m *Machine) SetLosses(l Losses) { m.losses = l }

// knownTxn returns nil if the log lacks a transactional id, or may lack what its producer has done.
func (m *Machine) knownTxn(id string) *txn {
	if t := m.txns[id]; t != nil && t.producerID >= m.losses.FirstProducerID {
		return t
	}
	return nil
}

// isIncomplete reports whether t is ongoing, and may have lost records or partitions.
func (m *Machine) isIncomplete(t *txn) bool {
	if t.state != ongoing || m.losses.HasLost == nil || t.writtenIn == m.epoch {
		return false
	}
	return t.producerID < m.losses.FirstProducerID || slices.ContainsFunc(t.partitions, func(p partition) bool {
		return m.losses.HasLost(t.writtenIn, p.topic, p.number)
	})
}

// resumedPartitions returns the partitions to which a new coordinator sends the markers of a decided transaction.
func (m *Machine) resumedPartitions(t *txn) []partition {
	mayBeOver := m.losses.HasGap && t.producerID < m.losses.FirstProducerID
	if mayBeOver && t.state == prepareCommit && t.clientVersion < 2 {
		return nil
	}
	return t.partitions
}
