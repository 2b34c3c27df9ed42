package group

import (
	"weir/broker/internal/coordinator/group/assignor"
	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// Values of the records of share groups. Each has version 0 and is flexible. The fields are those
// of Kafka's schemas, and share.go explains their meaning. A
// ShareGroupTargetAssignmentMetadataValue (type 12) is a consumerTargetValue.

// shareMemberValue is a ShareGroupMemberMetadataValue (type 10).
type shareMemberValue struct {
	rackID               *string
	clientID, clientHost string
	topics               []string
}

func (v *shareMemberValue) append(b []byte) []byte {
	b = wire.AppendCompactNullable(wire.Append16(b, 0), v.rackID)
	b = wire.AppendCompact(wire.AppendCompact(b, v.clientID), v.clientHost)
	return append(wire.AppendCompactStrings(b, v.topics), 0)
}

func (v *shareMemberValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.rackID = r.NullableString(true)
	v.clientID = r.String(true)
	v.clientHost = r.String(true)
	v.topics = r.Strings()
	r.Tags(nil)
	return r.End()
}

// shareMetadataValue is a ShareGroupMetadataValue (type 11).
type shareMetadataValue struct {
	epoch        int32
	metadataHash int64
}

func (v *shareMetadataValue) append(b []byte) []byte {
	return append(wire.Append64(wire.Append32(wire.Append16(b, 0), v.epoch), v.metadataHash), 0)
}

func (v *shareMetadataValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.epoch = r.Int32()
	v.metadataHash = r.Int64()
	r.Tags(nil)
	return r.End()
}

// shareCurrentValue is a ShareGroupCurrentMemberAssignmentValue (type 14).
type shareCurrentValue struct {
	epoch, previousEpoch int32
	state                int8
	assigned             assignor.Assignment
}

func (v *shareCurrentValue) append(b []byte) []byte {
	b = wire.Append32(wire.Append32(wire.Append16(b, 0), v.epoch), v.previousEpoch)
	return append(appendTopicPartitions(wire.Append8(b, v.state), fromAssignment(v.assigned)), 0)
}

func (v *shareCurrentValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.epoch = r.Int32()
	v.previousEpoch = r.Int32()
	v.state = r.Int8()
	v.assigned = toAssignment(readTopicPartitions(&r))
	r.Tags(nil)
	return r.End()
}

// shareStateValue is a ShareGroupStatePartitionMetadataValue (type 15).
type shareStateValue struct {
	initializing, initialized, deleting []shareTopic
	// survivedReset is set if the group had members during a reset: see shareStep.surviveReset.
	survivedReset bool
}

func (v *shareStateValue) append(b []byte) []byte {
	b = wire.Append16(b, 0)
	for i, list := range [3][]shareTopic{v.initializing, v.initialized, v.deleting} {
		b = wire.AppendUvarint(b, len(list)+1)
		for _, t := range list {
			b = wire.AppendCompact(append(b, t.id[:]...), t.name)
			if i < 2 {
				b = wire.AppendCompactInts(b, t.partitions)
			}
			b = append(b, 0)
		}
	}
	if v.survivedReset { // a tagged field of size 0
		return append(wire.AppendUvarint(append(b, 1), protocol.SurvivorTag), 0)
	}
	return append(b, 0)
}

func (v *shareStateValue) decode(data []byte) error {
	reader := wire.Reader{B: data}
	if _, err := reader.Version(0); err != nil {
		return err
	}
	for i, to := range [3]*[]shareTopic{&v.initializing, &v.initialized, &v.deleting} {
		n := reader.Count(true, 18)
		for j := 0; j < n && !reader.Bad; j++ {
			topic := shareTopic{id: reader.UUID(), name: reader.String(true)}
			if i < 2 {
				topic.partitions = reader.Ints()
			}
			reader.Tags(nil)
			*to = append(*to, topic)
		}
	}
	reader.Tags(func(tag int, _ *wire.Reader) {
		if tag == protocol.SurvivorTag {
			v.survivedReset = true
		}
	})
	return reader.End()
}
