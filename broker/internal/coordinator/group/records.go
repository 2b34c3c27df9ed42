package group

import (
	"fmt"

	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// Record types of Kafka 4.4 (CoordinatorRecordType). A key starts with the int16 type, and a value
// with its int16 version.
const (
	typeLegacyOffsetCommit   int16 = 0
	typeOffsetCommit         int16 = 1
	typeGroupMetadata        int16 = 2
	typeConsumerMetadata     int16 = 3
	typeConsumerPartition    int16 = 4 // not written since 4.1, except for tombstones
	typeConsumerMember       int16 = 5
	typeConsumerTarget       int16 = 6
	typeConsumerTargetMember int16 = 7
	typeConsumerCurrent      int16 = 8
	typeShareLegacy          int16 = 9 // of the early access in Kafka 4.0
	typeShareMember          int16 = 10
	typeShareMetadata        int16 = 11
	typeShareTarget          int16 = 12
	typeShareTargetMember    int16 = 13
	typeShareCurrent         int16 = 14
	typeShareState           int16 = 15
	typeConsumerRegex        int16 = 16
	typeStreamsMetadata      int16 = 17
	typeStreamsLegacy        int16 = 18 // of the early access in Kafka 4.1
	typeStreamsMember        int16 = 19
	typeStreamsTarget        int16 = 20
	typeStreamsTargetMember  int16 = 21
	typeStreamsCurrent       int16 = 22
	typeStreamsTopology      int16 = 23
)

// recordKey is a decoded key of a supported type. Its slices belong to the record.
type recordKey struct {
	kind      int16
	group     []byte
	topic     []byte // of an offset
	partition int32  // of an offset
	// The member id for the types 5, 7, 8, 10, 13, 14, 19, 21 and 22, and the regular expression
	// for type 16.
	member []byte
}

func decodeKey(b []byte) (k recordKey, err error) {
	r := wire.Reader{B: b}
	k.kind = r.Int16()
	if r.Bad {
		return k, wire.ErrShort
	}
	readString := func() []byte { return r.StringBytes(false) }
	switch k.kind {
	case typeLegacyOffsetCommit, typeOffsetCommit:
		k.group = readString()
		k.topic = readString()
		k.partition = r.Int32()
	case typeGroupMetadata, typeConsumerMetadata, typeConsumerPartition, typeConsumerTarget,
		typeShareMetadata, typeShareTarget, typeShareState,
		typeStreamsMetadata, typeStreamsTarget, typeStreamsTopology:
		k.group = readString()
	case typeConsumerMember, typeConsumerTargetMember, typeConsumerCurrent, typeConsumerRegex,
		typeShareMember, typeShareTargetMember, typeShareCurrent,
		typeStreamsMember, typeStreamsTargetMember, typeStreamsCurrent:
		k.group, k.member = readString(), readString()
	default:
		if k.kind == typeShareLegacy || k.kind == typeStreamsLegacy {
			return k, wire.ErrUnknown
		}
		return k, fmt.Errorf("%w: record type %d", protocol.ErrMalformed, k.kind)
	}
	return k, r.End()
}

func appendGroupKey(b []byte, kind int16, group string) []byte {
	return wire.AppendString(wire.Append16(b, kind), group)
}

func appendMemberKey(b []byte, kind int16, group, member string) []byte {
	return wire.AppendString(appendGroupKey(b, kind, group), member)
}

func appendOffsetKey(b []byte, group, topic string, partition int32) []byte {
	return wire.Append32(wire.AppendString(appendGroupKey(b, typeOffsetCommit, group), topic),
		partition)
}

// offsetValue is an OffsetCommitValue.
type offsetValue struct {
	offset      int64
	leaderEpoch int32 // -1 if not known
	metadata    []byte
	committedAt int64 // time of the commit, in milliseconds
	expiresAt   int64 // -1 if offsets.retention.minutes applies
	topicID     protocol.UUID
}

// appendOffsetValue writes version 4, or version 1 if the client has set a retention time. Only
// version 1 can store it.
func appendOffsetValue(
	b []byte, offset int64, leaderEpoch int32, metadata string, committed, expires int64,
	topicID protocol.UUID,
) []byte {
	if expires != -1 {
		b = wire.Append64(wire.Append16(b, 1), offset)
		b = wire.AppendString(b, metadata)
		return wire.Append64(wire.Append64(b, committed), expires)
	}
	b = wire.Append32(wire.Append64(wire.Append16(b, 4), offset), leaderEpoch)
	b = wire.Append64(wire.AppendCompact(b, metadata), committed)
	if topicID == (protocol.UUID{}) {
		return append(b, 0)
	}
	b = append(b, 1, 0, byte(len(topicID)))
	return append(b, topicID[:]...)
}

func decodeOffsetValue(data []byte) (v offsetValue, err error) {
	v.leaderEpoch, v.expiresAt = -1, -1
	r := wire.Reader{B: data}
	version, err := r.Version(4)
	if err != nil {
		return v, err
	}
	v.offset = r.Int64()
	if version >= 3 {
		v.leaderEpoch = r.Int32()
	}
	v.metadata = r.StringBytes(version >= 4)
	v.committedAt = r.Int64()
	if version == 1 {
		v.expiresAt = r.Int64()
	}
	if version >= 4 {
		n := r.Uvarint()
		// This loop replaces Tags, which allocates. No other record is as frequent.
		for i := 0; i < n && !r.Bad; i++ {
			tag := r.Uvarint()
			field := r.Next(r.Uvarint())
			if tag == 0 && !r.Bad {
				if len(field) < len(v.topicID) {
					r.Fail()
				}
				copy(v.topicID[:], field)
			}
		}
	}
	return v, r.End()
}

// groupValue is a GroupMetadataValue.
type groupValue struct {
	protocolType string
	generation   int32
	protocol     *string
	leader       *string
	since        int64 // start of the current state, or -1 if not known
	members      []memberValue
}

type memberValue struct {
	id                       string
	instance                 *string
	clientID, clientHost     string
	rebalanceMs, sessionMs   int32 // rebalanceMs is -1 if not known
	subscription, assignment []byte
}

// appendGroupValue writes version 3, like Kafka.
func appendGroupValue(b []byte, v *groupValue) []byte {
	b = wire.AppendString(wire.Append16(b, 3), v.protocolType)
	b = wire.Append32(b, v.generation)
	b = wire.AppendNullable(b, v.protocol)
	b = wire.AppendNullable(b, v.leader)
	b = wire.Append64(b, v.since)
	b = wire.Append32(b, int32(len(v.members)))
	for i := range v.members {
		m := &v.members[i]
		b = wire.AppendNullable(wire.AppendString(b, m.id), m.instance)
		b = wire.AppendString(wire.AppendString(b, m.clientID), m.clientHost)
		b = wire.Append32(wire.Append32(b, m.rebalanceMs), m.sessionMs)
		b = wire.AppendBytes(wire.AppendBytes(b, m.subscription), m.assignment)
	}
	return b
}

// decodeGroupValue decodes a value of any version. The byte slices of the members belong to data.
func decodeGroupValue(data []byte) (*groupValue, error) {
	r := wire.Reader{B: data}
	version, err := r.Version(4)
	if err != nil {
		return nil, err
	}
	flexible := version >= 4
	v := &groupValue{since: -1}
	v.protocolType = r.String(flexible)
	v.generation = r.Int32()
	v.protocol, v.leader = r.NullableString(flexible), r.NullableString(flexible)
	if version >= 2 {
		v.since = r.Int64()
	}
	n := r.Count(flexible, 12)
	v.members = make([]memberValue, 0, n)
	for i := 0; i < n && !r.Bad; i++ {
		value := memberValue{rebalanceMs: -1}
		value.id = r.String(flexible)
		if version >= 3 {
			value.instance = r.NullableString(flexible)
		}
		value.clientID, value.clientHost = r.String(flexible), r.String(flexible)
		if version >= 1 {
			value.rebalanceMs = r.Int32()
		}
		value.sessionMs = r.Int32()
		value.subscription, value.assignment = r.Bytes(flexible), r.Bytes(flexible)
		if flexible {
			r.Tags(nil)
		}
		v.members = append(v.members, value)
	}
	if flexible {
		r.Tags(nil)
	}
	if err := r.End(); err != nil {
		return nil, err
	}
	if len(v.members) > 0 && v.protocol == nil {
		return nil, fmt.Errorf("%w: the group has members, but no protocol", protocol.ErrMalformed)
	}
	return v, nil
}
