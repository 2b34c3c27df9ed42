package group

import (
	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// Values of the records of consumer groups. Each has version 0 and is flexible. The fields are
// those of Kafka's schemas, and consumer.go explains their meaning.

// consumerMetadataValue is a ConsumerGroupMetadataValue (type 3).
type consumerMetadataValue struct {
	epoch        int32
	metadataHash int64
}

func (v *consumerMetadataValue) append(b []byte) []byte {
	b = wire.Append32(wire.Append16(b, 0), v.epoch)
	if v.metadataHash == 0 {
		return append(b, 0)
	}
	return wire.Append64(append(b, 1, 0, 8), v.metadataHash)
}

func (v *consumerMetadataValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.epoch = r.Int32()
	r.Tags(func(tag int, f *wire.Reader) {
		if tag == 0 {
			v.metadataHash = f.Int64()
		}
	})
	return r.End()
}

// consumerMemberValue is a ConsumerGroupMemberMetadataValue (type 5).
type consumerMemberValue struct {
	instanceID, rackID   *string
	clientID, clientHost string
	topics               []string
	regex                *string
	rebalanceMs          int32
	assignor             *string
	classic              *consumerClassicValue // nil if the member uses the consumer protocol
}

type consumerClassicValue struct {
	sessionMs int32
	protocols []classicProtocol
}

// classicProtocol is a protocol that a classic member supports. Members list them in order of
// preference.
type classicProtocol struct {
	name     string
	metadata []byte
}

func (v *consumerMemberValue) append(b []byte) []byte {
	b = wire.Append16(b, 0)
	b = wire.AppendCompactNullable(wire.AppendCompactNullable(b, v.instanceID), v.rackID)
	b = wire.AppendCompact(wire.AppendCompact(b, v.clientID), v.clientHost)
	b = wire.AppendCompactNullable(wire.AppendCompactStrings(b, v.topics), v.regex)
	b = wire.AppendCompactNullable(wire.Append32(b, v.rebalanceMs), v.assignor)
	// Always write this field. If it is missing, Kafka uses the default, which is an empty struct,
	// and treats the member as a classic one.
	b = append(b, 1)
	return wire.AppendTag(b, 0, func(b []byte) []byte {
		if v.classic == nil {
			return append(b, 0)
		}
		b = wire.Append32(append(b, 1), v.classic.sessionMs) // 1 marks a nullable struct as present
		b = wire.AppendUvarint(b, len(v.classic.protocols)+1)
		for _, p := range v.classic.protocols {
			b = append(wire.AppendCompactBytes(wire.AppendCompact(b, p.name), p.metadata), 0)
		}
		return append(b, 0)
	})
}

// decode decodes a value. The metadata of the protocols are slices of data.
func (v *consumerMemberValue) decode(data []byte) error {
	r := wire.Reader{B: data}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.instanceID, v.rackID = r.NullableString(true), r.NullableString(true)
	v.clientID, v.clientHost = r.String(true), r.String(true)
	v.topics = r.Strings()
	v.regex = r.NullableString(true)
	v.rebalanceMs = r.Int32()
	v.assignor = r.NullableString(true)
	r.Tags(func(tag int, reader *wire.Reader) {
		if tag != 0 || reader.Int8() == 0 {
			return
		}
		v.classic = &consumerClassicValue{sessionMs: reader.Int32()}
		n := reader.Count(true, 3)
		for i := 0; i < n && !reader.Bad; i++ {
			protocol := classicProtocol{name: reader.String(true), metadata: reader.Bytes(true)}
			reader.Tags(nil)
			v.classic.protocols = append(v.classic.protocols, protocol)
		}
		reader.Tags(nil)
	})
	return r.End()
}

// consumerTargetValue is a ConsumerGroupTargetAssignmentMetadataValue (type 6).
type consumerTargetValue struct {
	epoch     int32
	timestamp int64 // time of the assignment, 0 if not known (KIP-1263)
	// emptySince is the time at which the last member left. It is 0 if the group has members, or if
	// Kafka or an earlier version wrote the record.
	emptySince int64
}

func (v *consumerTargetValue) append(b []byte) []byte {
	b = wire.Append32(wire.Append16(b, 0), v.epoch)
	count := len(b)
	b = append(b, 0)
	if v.timestamp != 0 {
		b[count]++
		b = wire.Append64(append(b, 0, 8), v.timestamp)
	}
	if v.emptySince != 0 {
		b[count]++
		b = wire.Append64(append(wire.AppendUvarint(b, protocol.EmptySinceTag), 8), v.emptySince)
	}
	return b
}

func (v *consumerTargetValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.epoch = r.Int32()
	r.Tags(func(tag int, f *wire.Reader) {
		switch tag {
		case 0:
			v.timestamp = f.Int64()
		case protocol.EmptySinceTag:
			v.emptySince = f.Int64()
		}
	})
	return r.End()
}

// topicPartitions has partitions of one topic. If epochs is not nil, it has for each partition the
// member epoch at which it was assigned (KIP-1251).
type topicPartitions struct {
	topic      protocol.UUID
	partitions []int32
	epochs     []int32
}

func appendTopicPartitions(b []byte, list []topicPartitions) []byte {
	b = wire.AppendUvarint(b, len(list)+1)
	for i := range list {
		t := &list[i]
		b = wire.AppendCompactInts(append(b, t.topic[:]...), t.partitions)
		if t.epochs == nil {
			b = append(b, 0)
			continue
		}
		b = wire.AppendTag(append(b, 1), 0, func(b []byte) []byte {
			return wire.AppendCompactInts(b, t.epochs)
		})
	}
	return b
}

func readTopicPartitions(r *wire.Reader) []topicPartitions {
	n := r.Count(true, 18)
	list := make([]topicPartitions, 0, n)
	for i := 0; i < n && !r.Bad; i++ {
		t := topicPartitions{topic: r.UUID(), partitions: r.Ints()}
		r.Tags(func(tag int, reader *wire.Reader) {
			if tag == 0 && len(reader.B) > 0 && reader.B[0] != 0 {
				if t.epochs = reader.Ints(); len(t.epochs) != len(t.partitions) {
					reader.Fail()
				}
			}
		})
		list = append(list, t)
	}
	return list
}

// consumerTargetMemberValue is a ConsumerGroupTargetAssignmentMemberValue (type 7). Its partitions
// have no epochs.
type consumerTargetMemberValue struct {
	partitions []topicPartitions
}

func (v *consumerTargetMemberValue) append(b []byte) []byte {
	return append(appendTopicPartitions(wire.Append16(b, 0), v.partitions), 0)
}

func (v *consumerTargetMemberValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.partitions = readTopicPartitions(&r)
	r.Tags(nil)
	return r.End()
}

// consumerCurrentValue is a ConsumerGroupCurrentMemberAssignmentValue (type 8).
type consumerCurrentValue struct {
	epoch, previousEpoch int32
	state                int8
	assigned             []topicPartitions
	pendingRevocation    []topicPartitions
}

func (v *consumerCurrentValue) append(b []byte) []byte {
	b = wire.Append32(wire.Append32(wire.Append16(b, 0), v.epoch), v.previousEpoch)
	b = appendTopicPartitions(wire.Append8(b, v.state), v.assigned)
	return append(appendTopicPartitions(b, v.pendingRevocation), 0)
}

func (v *consumerCurrentValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.epoch = r.Int32()
	v.previousEpoch = r.Int32()
	v.state = r.Int8()
	v.assigned, v.pendingRevocation = readTopicPartitions(&r), readTopicPartitions(&r)
	r.Tags(nil)
	return r.End()
}

// consumerRegexValue is a ConsumerGroupRegularExpressionValue (type 16).
type consumerRegexValue struct {
	topics    []string
	version   int64 // version of the metadata at that time
	timestamp int64
}

func (v *consumerRegexValue) append(b []byte) []byte {
	b = wire.AppendCompactStrings(wire.Append16(b, 0), v.topics)
	return append(wire.Append64(wire.Append64(b, v.version), v.timestamp), 0)
}

func (v *consumerRegexValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.topics = r.Strings()
	v.version = r.Int64()
	v.timestamp = r.Int64()
	r.Tags(nil)
	return r.End()
}
