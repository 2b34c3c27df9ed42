package share

import (
	"encoding/binary"
	"fmt"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// Record types of Kafka 4.4 (CoordinatorRecordType). A key starts with the int16 type, and a value
// with its int16 version.
const (
	typeSnapshot int16 = 0
	typeUpdate   int16 = 1
)

// appendID appends the part of a key that names the share partition.
func appendID(b []byte, k *Key) []byte {
	return wire.Append32(append(wire.AppendString(b, k.Group), k.Topic[:]...), k.Partition)
}

// decodeKey returns the type of a record, and the part of its key that names the share partition.
func decodeKey(b []byte) (kind int16, id []byte, err error) {
	r := wire.Reader{B: b}
	if kind = r.Int16(); kind < typeSnapshot || kind > typeUpdate {
		return 0, nil, wire.ErrUnknown
	}
	id = r.B
	r.StringBytes(false)
	r.UUID()
	r.Int32()
	if r.Bad || len(r.B) > 0 {
		return 0, nil, fmt.Errorf("%w: the key of a share partition has %d bytes",
			protocol.ErrMalformed, len(b))
	}
	return kind, id, nil
}

// groupOf returns the group of an id.
func groupOf(id string) string {
	r := wire.Reader{B: []byte(id)}
	return string(r.StringBytes(false))
}

// topicOf returns the topic and the partition of an id.
func topicOf(id string) (topic protocol.UUID, partition int32) {
	tail := id[len(id)-len(topic)-4:]
	copy(topic[:], tail)
	return topic, int32(binary.BigEndian.Uint32([]byte(tail[len(topic):])))
}

func appendBatches(b []byte, list []Batch) []byte {
	b = wire.AppendUvarint(b, len(list)+1)
	for _, x := range list {
		b = wire.Append64(wire.Append64(b, x.First), x.Last)
		b = append(wire.Append16(wire.Append8(b, x.State), x.Count), 0)
	}
	return b
}

func readBatches(r *wire.Reader, to []Batch) []Batch {
	n := r.Count(true, 20)
	for i := 0; i < n && !r.Bad; i++ {
		to = append(to, Batch{First: r.Int64(), Last: r.Int64(), State: r.Int8(), Count: r.Int16()})
		r.Tags(nil)
	}
	return to
}

// appendComplete appends the tagged fields: the number of complete deliveries, if it is known.
func appendComplete(b []byte, complete int32) []byte {
	if complete == -1 {
		return append(b, 0)
	}
	return wire.Append32(append(b, 1, 0, 4), complete)
}

func readComplete(r *wire.Reader) int32 {
	complete := int32(-1)
	for n := r.Uvarint(); n > 0 && !r.Bad; n-- {
		if tag, f := r.Tag(); tag == 0 {
			complete = f.Int32()
			if f.Bad {
				r.Fail()
			}
		}
	}
	return complete
}

// appendSnapshot encodes a ShareSnapshotValue.
func (s *state) appendSnapshot(b []byte) []byte {
	b = wire.Append32(wire.Append16(b, 0), s.snapshotEpoch)
	b = wire.Append32(wire.Append32(b, s.stateEpoch), s.leaderEpoch)
	b = wire.Append64(wire.Append64(wire.Append64(b, s.startOffset), s.createdAt), s.writtenAt)
	return appendComplete(appendBatches(b, s.batches), s.completeCount)
}

func (s *state) decodeSnapshot(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	s.snapshotEpoch = r.Int32()
	s.stateEpoch = r.Int32()
	s.leaderEpoch = r.Int32()
	s.startOffset = r.Int64()
	s.createdAt = r.Int64()
	s.writtenAt = r.Int64()
	s.batches = mergeBatches(nil, nil, readBatches(&r, nil), s.startOffset)
	s.completeCount = readComplete(&r)
	return r.End()
}

// update is a ShareUpdateValue without its batches.
type update struct {
	snapshotEpoch, leaderEpoch int32
	startOffset                int64
	completeCount              int32
}

func (u *update) append(b []byte, batches []Batch) []byte {
	b = wire.Append32(wire.Append32(wire.Append16(b, 0), u.snapshotEpoch), u.leaderEpoch)
	return appendComplete(appendBatches(wire.Append64(b, u.startOffset), batches), u.completeCount)
}

// decode appends the batches to a slice.
func (u *update) decode(b []byte, to []Batch) ([]Batch, error) {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return to, err
	}
	u.snapshotEpoch = r.Int32()
	u.leaderEpoch = r.Int32()
	u.startOffset = r.Int64()
	to = readBatches(&r, to)
	u.completeCount = readComplete(&r)
	return to, r.End()
}

// addRecord adds a record for a share partition.
func (m *Machine) addRecord(kind int16, id string, value func(b []byte) []byte) {
	from := len(m.buf)
	m.buf = append(wire.Append16(m.buf, kind), id...)
	mid := len(m.buf)
	if value == nil {
		m.effects.Records = append(m.effects.Records, coordinator.Record{Key: m.buf[from:mid:mid]})
		return
	}
	m.buf = value(m.buf)
	m.effects.Records = append(m.effects.Records, coordinator.Record{
		Key:   m.buf[from:mid:mid],
		Value: m.buf[mid:len(m.buf):len(m.buf)],
	})
}

func (m *Machine) addSnapshot(id string, s *state) {
	m.addRecord(typeSnapshot, id, s.appendSnapshot)
}
func (m *Machine) deleteState(id string) { m.addRecord(typeSnapshot, id, nil) }
