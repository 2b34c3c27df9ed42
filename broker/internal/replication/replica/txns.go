package replica

import (
	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// StartVerification starts to verify that a partition belongs to a producer's transaction
// (KIP-890). If the returned guard is Needed, the caller must ask the transaction coordinator, and
// then append with the guard. bumpsEpochs is set for transactions of version 2.
func (m *Manager) StartVerification(
	id partition.ID, producerID int64, epoch int16, seq int32, bumpsEpochs bool,
) (partition.Guard, protocol.Code) {
	var g partition.Guard
	return g, m.checkPartition(id, func(p *partition.Partition) (code protocol.Code) {
		g, code = p.StartVerification(m.nowMs(), producerID, epoch, seq, bumpsEpochs)
		return code
	})
}

// CheckVerified returns the error that an append of a transactional batch with this guard would
// return. Coordinators that append later use it.
func (m *Manager) CheckVerified(
	id partition.ID, producerID int64, epoch int16, g partition.Guard,
) protocol.Code {
	return m.checkPartition(id, func(p *partition.Partition) protocol.Code {
		return p.CheckVerified(producerID, epoch, g)
	})
}

// CheckMarker returns the error that an append of a transaction marker would return. Coordinators
// that write the markers of their own topic use it.
func (m *Manager) CheckMarker(
	id partition.ID, producerID int64, epoch int16, coordinatorEpoch int32, version int8,
) protocol.Code {
	return m.checkPartition(id, func(p *partition.Partition) protocol.Code {
		return p.CheckMarker(producerID, epoch, coordinatorEpoch, version)
	})
}

// checkPartition calls check if the partition would accept an append with acks=1 now.
func (m *Manager) checkPartition(
	id partition.ID, check func(*partition.Partition) protocol.Code,
) protocol.Code {
	var refusal protocol.Code
	code, _ := m.withReplica(id, func(r *replica) {
		if refusal, _ = r.p.CheckAppend(1); refusal == protocol.None {
			refusal = check(r.p)
		}
	})
	return firstCode(code, refusal)
}

// Producers returns the producers of a partition, sorted by id. Followers know them too.
func (m *Manager) Producers(id partition.ID) ([]partition.ProducerState, protocol.Code) {
	var producers []partition.ProducerState
	code, _ := m.withReplica(id, func(r *replica) { producers = r.p.DescribeProducers() })
	return producers, code
}
