package txn

import (
	"fmt"
	"slices"

	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// Records have the format of Kafka 4.4. A key is the int16 type and the transactional id. A value
// starts with its int16 version: 0, or 1 for the flexible format with tagged fields.
const typeTransaction int16 = 0

// Tags of version 1.
const (
	tagPrevID = 0
	tagNextID = 1
	tagClient = 2
)

// appendKey appends the key of a transactional id. No request can carry an id of more than
// math.MaxInt16 bytes.
func appendKey(b []byte, id string) []byte {
	return wire.AppendString(wire.Append16(b, typeTransaction), id)
}

// valueVersion returns the version in which v is written. Like Kafka, it uses version 0 below
// transaction.version 1, but only if no field needs version 1. Kafka then loses the previous
// producer id and the version that the client uses, so its response to a repeated request depends
// on whether a coordinator has crashed.
func valueVersion(v *value, transactionVersion int16) int16 {
	if transactionVersion >= 1 || v.nextID != -1 || v.previousID != v.producerID ||
		v.clientVersion != 0 {
		return 1
	}
	return 0
}

// appendCount appends the length of an array, or -1 for null.
func appendCount(b []byte, n int, flexible bool) []byte {
	if flexible {
		return wire.AppendUvarint(b, n+1)
	}
	return wire.Append32(b, int32(n))
}

func appendString(b []byte, s string, flexible bool) []byte {
	if flexible {
		return wire.AppendCompact(b, s)
	}
	return wire.AppendString(b, s)
}

// countSameTopic returns the number of partitions at the start of parts that belong to the same
// topic.
func countSameTopic(parts []partition) int {
	n := 1
	for n < len(parts) && parts[n].topic == parts[0].topic {
		n++
	}
	return n
}

func appendValue(b []byte, v *value, version int16) []byte {
	flexible := version >= 1
	b = wire.Append64(wire.Append16(b, version), v.producerID)
	b = wire.Append32(wire.Append16(b, v.epoch), v.timeoutMs)
	b = append(b, byte(v.state))
	b = appendPartitions(b, v, flexible)
	b = wire.Append64(wire.Append64(b, v.updatedAt), v.startedAt)
	if !flexible {
		return b
	}
	tags := 0
	for _, is := range [...]bool{v.previousID != -1, v.nextID != -1, v.clientVersion != 0} {
		if is {
			tags++
		}
	}
	b = append(b, byte(tags))
	if v.previousID != -1 {
		b = wire.Append64(append(b, tagPrevID, 8), v.previousID)
	}
	if v.nextID != -1 {
		b = wire.Append64(append(b, tagNextID, 8), v.nextID)
	}
	if v.clientVersion != 0 {
		b = wire.Append16(append(b, tagClient, 2), v.clientVersion)
	}
	return b
}

func appendPartitions(b []byte, v *value, flexible bool) []byte {
	if v.state == empty {
		return appendCount(b, -1, flexible)
	}
	topics := 0
	for rest := v.partitions; len(rest) > 0; topics++ {
		rest = rest[countSameTopic(rest):]
	}
	b = appendCount(b, topics, flexible)
	for rest := v.partitions; len(rest) > 0; {
		n := countSameTopic(rest)
		b = appendCount(appendString(b, rest[0].topic, flexible), n, flexible)
		for _, p := range rest[:n] {
			b = wire.Append32(b, p.number)
		}
		rest = rest[n:]
		if flexible {
			b = append(b, 0)
		}
	}
	return b
}

// decodeKey returns the transactional id, which is a slice of b.
func decodeKey(b []byte) (id []byte, err error) {
	r := wire.Reader{B: b}
	if kind := r.Int16(); !r.Bad && kind != typeTransaction {
		return nil, fmt.Errorf("%w: %d", wire.ErrUnknown, kind)
	}
	id = r.StringBytes(false)
	if r.Bad {
		return nil, wire.ErrShort
	}
	return id, nil
}

// decodeValue decodes a value of any version. It appends the partitions to into, sorted. The
// function name converts a topic to a string.
func decodeValue(b []byte, into []partition, name func([]byte) string) (v value, err error) {
	r := wire.Reader{B: b}
	version, err := r.Version(1)
	if err != nil {
		return v, err
	}
	flexible := version >= 1
	v.producerID = r.Int64()
	v.epoch = r.Int16()
	v.timeoutMs = r.Int32()
	v.previousID = v.producerID
	v.nextID = -1
	if flexible {
		v.previousID = -1
	}
	if v.state = state(r.Int8()); !r.Bad && (v.state < empty || v.state > completeAbort) {
		return v, fmt.Errorf("%w: transaction status %d", protocol.ErrMalformed, v.state)
	}
	v.partitions = readPartitions(&r, flexible, into, name)
	v.updatedAt, v.startedAt = r.Int64(), r.Int64()
	if flexible {
		readTags(&r, &v)
	}
	if r.Bad {
		return v, wire.ErrShort
	}
	if v.state == empty { // Kafka ignores partitions in this state
		v.partitions = v.partitions[:0]
	}
	if !slices.IsSortedFunc(v.partitions, partition.compare) {
		slices.SortFunc(v.partitions, partition.compare)
	}
	v.partitions = slices.Compact(v.partitions)
	return v, nil
}

func readPartitions(
	r *wire.Reader, flexible bool, into []partition, name func([]byte) string,
) []partition {
	for topics := r.NullableCount(flexible, 2); topics > 0 && !r.Bad; topics-- {
		topic := r.StringBytes(flexible)
		n := r.Count(flexible, 4)
		if n > 0 {
			topic := name(topic)
			for range n {
				into = append(into, partition{topic, r.Int32()})
			}
		}
		if flexible {
			r.Tags(nil)
		}
	}
	return into
}

// readTags reads the tagged fields of a value. Like Kafka, it skips unknown fields.
func readTags(r *wire.Reader, v *value) {
	for n := r.Uvarint(); n > 0 && !r.Bad; n-- {
		tag, field := r.Tag()
		switch tag {
		case tagPrevID:
			v.previousID = field.Int64()
		case tagNextID:
			v.nextID = field.Int64()
		case tagClient:
			v.clientVersion = field.Int16()
		}
		if field.Bad {
			r.Fail()
		}
	}
}
