package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// alterPartition handles AlterPartition (KIP-497), by which leaders report their in-sync replicas.
// Version 2 is the first that Kafka 4 serves. Leader epoch and partition epoch ensure that each
// change is based on the current state.
func (c *Controller) alterPartition(
	in Input, q *kmsg.AlterPartitionRequest,
) (kmsg.Response, []Record) {
	response := q.ResponseKind().(*kmsg.AlterPartitionResponse)
	if _, code := in.Image.checkBrokerEpoch(q.BrokerID, q.BrokerEpoch); code != protocol.None {
		response.ErrorCode = int16(code)
		return response, nil
	}
	e := c.elections(in.Image)
	var records []Record
	seen := map[*Partition]bool{}
	for i := range q.Topics {
		t := &q.Topics[i]
		responseTopic := kmsg.NewAlterPartitionResponseTopic()
		responseTopic.TopidID = t.TopicID // kmsg's spelling
		topic := in.Image.TopicByID(t.TopicID)
		for j := range t.Partitions {
			partition := kmsg.NewAlterPartitionResponseTopicPartition()
			partition.Partition = t.Partitions[j].Partition
			partition.ErrorCode = int16(protocol.UnknownTopicID)
			if topic != nil {
				old := topic.Partition(partition.Partition)
				if seen[old] && old != nil {
					// The request names the partition twice, and the second change is based on the
					// state before the first.
					partition.ErrorCode = int16(protocol.InvalidUpdateVersion)
				} else if rec := e.alterISR(topic, q, &t.Partitions[j],
					&partition); rec != nil {
					seen[old] = true
					records = append(records, rec)
				}
			}
			responseTopic.Partitions = append(responseTopic.Partitions, partition)
		}
		response.Topics = append(response.Topics, responseTopic)
	}
	return response, records
}

// alterISR decides one partition. It fills in the response and returns a record if something
// changes.
func (e elections) alterISR(
	topic *Topic, q *kmsg.AlterPartitionRequest,
	want *kmsg.AlterPartitionRequestTopicPartition,
	answer *kmsg.AlterPartitionResponseTopicPartition,
) Record {
	m, base := e.image, e.defaults
	old := topic.Partition(want.Partition)
	isr := want.NewISR
	if q.Version >= 3 {
		isr = make([]int32, len(want.NewEpochISR))
		for i := range isr {
			isr[i] = want.NewEpochISR[i].BrokerID
		}
	}
	if code := checkISR(m, old, q, want, isr); code != protocol.None {
		answer.ErrorCode = int16(code)
		return nil
	}
	change := e.changeOf(topic, want.Partition)
	change.election = electionOf(m, topic, base)
	change.minISR = minISROf(m, topic, base)
	change.isr = slices.Clone(isr)
	if slices.ContainsFunc(exclude(isr, old.ISR...), change.isDispensable) {
		answer.ErrorCode = int16(protocol.IneligibleReplica) // it would step back at once
		return nil
	}
	if change.waitsForRepair() {
		// The leader retries. Admitting the replica without ending the move would break IsReplacing.
		answer.ErrorCode = int16(protocol.IneligibleReplica)
		return nil
	}
	change.recovering = want.LeaderRecoveryState == 1
	rec := change.buildRecord()
	if rec != nil && rec.Leader >= 0 && rec.Leader != old.Leader && len(isr) > len(old.ISR) &&
		e.links.isIsolated(rec.Leader) && m.IsOwnMove(topic, want.Partition) {
		answer.ErrorCode = int16(protocol.IneligibleReplica) // the move would end with an unreachable leader
		return nil
	}
	now := old
	if rec != nil {
		now = old.withChange(rec)
		if rec.Leader != NoLeaderChange && rec.Leader != q.BrokerID {
			// The change completed a reassignment that removed the leader. The record is kept, and
			// the error makes the old leader fetch the new state.
			answer.ErrorCode = int16(protocol.NewLeaderElected)
			return rec
		}
	}
	answer.ErrorCode = none
	answer.LeaderID = now.Leader
	answer.LeaderEpoch = now.LeaderEpoch
	answer.ISR = now.ISR
	answer.LeaderRecoveryState = now.recoveryState()
	answer.PartitionEpoch = now.PartitionEpoch
	if rec == nil {
		return nil
	}
	return rec
}

// checkISR validates a requested ISR, in the order of Kafka's checks.
func checkISR(
	m *Image, p *Partition, q *kmsg.AlterPartitionRequest,
	want *kmsg.AlterPartitionRequestTopicPartition, isr []int32,
) protocol.Code {
	switch {
	case p == nil:
		return protocol.UnknownTopicOrPartition
	case want.LeaderEpoch > p.LeaderEpoch || want.PartitionEpoch > p.PartitionEpoch:
		// This node's metadata is older than the sender's, so it has probably lost the leadership.
		return protocol.NotController
	case want.LeaderEpoch < p.LeaderEpoch:
		return protocol.FencedLeaderEpoch
	case q.BrokerID != p.Leader:
		return protocol.InvalidRequest
	case want.PartitionEpoch < p.PartitionEpoch:
		return protocol.InvalidUpdateVersion
	case !containsAll(p.Replicas, isr) || hasRepeats(isr) || !slices.Contains(isr, p.Leader):
		return protocol.InvalidRequest
	case want.LeaderRecoveryState != 0 && want.LeaderRecoveryState != 1:
		return protocol.InvalidRequest
	case want.LeaderRecoveryState == 1 && (len(isr) > 1 || !p.Recovering):
		return protocol.InvalidRequest
	}
	for i, id := range isr {
		b := m.Broker(id)
		ok := b != nil && !b.Fenced && !b.ShuttingDown
		if ok && q.Version >= 3 {
			epoch := want.NewEpochISR[i].BrokerEpoch
			ok = epoch == -1 || epoch == b.Epoch
		}
		if !ok {
			return protocol.IneligibleReplica
		}
	}
	return protocol.None
}

func hasRepeats(ids []int32) bool {
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			return true
		}
	}
	return false
}
