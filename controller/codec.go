package controller

import (
	"encoding/binary"
	"fmt"

	"weir/protocol"
)

// writer appends values in Kafka's flexible encoding.
type writer struct{ b []byte }

func (w *writer) uvarint(v uint64) { w.b = binary.AppendUvarint(w.b, v) }
func (w *writer) int8(v int8)      { w.b = append(w.b, byte(v)) }
func (w *writer) int16(v int16)    { w.b = binary.BigEndian.AppendUint16(w.b, uint16(v)) }
func (w *writer) int32(v int32)    { w.b = binary.BigEndian.AppendUint32(w.b, uint32(v)) }
func (w *writer) int64(v int64)    { w.b = binary.BigEndian.AppendUint64(w.b, uint64(v)) }
func (w *writer) bool(v bool) {
	if v {
		w.b = append(w.b, 1)
	} else {
		w.b = append(w.b, 0)
	}
}
func (w *writer) uuid(v protocol.UUID) { w.b = append(w.b, v[:]...) }
func (w *writer) string(s string) {
	w.uvarint(uint64(len(s)) + 1)
	w.b = append(w.b, s...)
}

func (w *writer) nullableString(s *string) {
	if s == nil {
		w.uvarint(0)
	} else {
		w.string(*s)
	}
}

// int32s writes a nullable array; a nil slice is null.
func (w *writer) int32s(v []int32) {
	if v == nil {
		w.uvarint(0)
		return
	}
	w.uvarint(uint64(len(v)) + 1)
	for _, i := range v {
		w.int32(i)
	}
}

func (w *writer) uuids(v []protocol.UUID) {
	if v == nil {
		w.uvarint(0)
		return
	}
	w.uvarint(uint64(len(v)) + 1)
	for _, u := range v {
		w.uuid(u)
	}
}

// notNull replaces nil by an empty slice, for fields that are not nullable in Kafka.
func notNull[T any](v []T) []T {
	if v == nil {
		return []T{}
	}
	return v
}

// tagCount starts a list of n tagged fields. The methods below then write the fields, in ascending
// order of their numbers. Fields with default values are left out.
func (w *writer) tagCount(n int) { w.uvarint(uint64(n)) }

func (w *writer) tagInt8(number uint64, v int8) {
	w.uvarint(number)
	w.uvarint(1)
	w.int8(v)
}

func (w *writer) tagInt32(number uint64, v int32) {
	w.uvarint(number)
	w.uvarint(4)
	w.int32(v)
}

// tagInt32s writes an array as a tagged field, unless it is nil.
func (w *writer) tagInt32s(number uint64, v []int32) {
	if v != nil {
		w.uvarint(number)
		w.uvarint(uint64(uvarintSize(uint64(len(v))+1) + 4*len(v)))
		w.int32s(v)
	}
}

// tagUUIDs writes an array as a tagged field, unless it is nil.
func (w *writer) tagUUIDs(number uint64, v []protocol.UUID) {
	if v != nil {
		w.uvarint(number)
		w.uvarint(uint64(uvarintSize(uint64(len(v))+1) + 16*len(v)))
		w.uuids(v)
	}
}

func uvarintSize(v uint64) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

// countTrue returns how many of its arguments are true.
func countTrue(present ...bool) int {
	n := 0
	for _, p := range present {
		if p {
			n++
		}
	}
	return n
}

// reader decodes Kafka's flexible encoding. After the first error every method returns a zero
// value, so that a decoder needs to check the error only at its end. Every length is compared with
// the remaining bytes before it is used.
type reader struct {
	b   []byte
	err error
}

func (r *reader) fail(what string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: metadata record: %s", protocol.ErrMalformed, what)
	}
	r.b = nil
}

func (r *reader) next(n int) []byte {
	if n > len(r.b) {
		r.fail("truncated")
		return nil
	}
	v := r.b[:n]
	r.b = r.b[n:]
	return v
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 || v > 1<<32-1 {
		r.fail("bad varint")
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) int8() int8 {
	if v := r.next(1); v != nil {
		return int8(v[0])
	}
	return 0
}

func (r *reader) int16() int16 {
	if v := r.next(2); v != nil {
		return int16(binary.BigEndian.Uint16(v))
	}
	return 0
}

func (r *reader) int32() int32 {
	if v := r.next(4); v != nil {
		return int32(binary.BigEndian.Uint32(v))
	}
	return 0
}

func (r *reader) int64() int64 {
	if v := r.next(8); v != nil {
		return int64(binary.BigEndian.Uint64(v))
	}
	return 0
}

func (r *reader) bool() bool { return r.int8() != 0 }

func (r *reader) uuid() (u protocol.UUID) {
	copy(u[:], r.next(len(u)))
	return u
}

// length reads the length of a compact string or array whose elements take at least size bytes
// each. It returns -1 for null.
func (r *reader) length(size int) int {
	n := r.uvarint()
	if r.err != nil || n == 0 {
		return -1
	}
	if (n-1)*uint64(size) > uint64(len(r.b)) {
		r.fail("length beyond the record")
		return -1
	}
	return int(n - 1)
}

func (r *reader) string() string {
	s := r.nullableString()
	if s == nil {
		r.fail("null string")
		return ""
	}
	return *s
}

func (r *reader) nullableString() *string {
	n := r.length(1)
	if n < 0 {
		return nil
	}
	s := string(r.next(n))
	return &s
}

func (r *reader) nullableInt32s() []int32 {
	n := r.length(4)
	if n < 0 {
		return nil
	}
	v := make([]int32, n)
	for i := range v {
		v[i] = r.int32()
	}
	return v
}

func (r *reader) int32s() []int32 {
	v := r.nullableInt32s()
	if v == nil {
		r.fail("null array")
	}
	return v
}

func (r *reader) nullableUUIDs() []protocol.UUID {
	n := r.length(16)
	if n < 0 {
		return nil
	}
	v := make([]protocol.UUID, n)
	for i := range v {
		v[i] = r.uuid()
	}
	return v
}

func (r *reader) uuids() []protocol.UUID {
	v := r.nullableUUIDs()
	if v == nil {
		r.fail("null array")
	}
	return v
}

// tags reads tagged fields. It calls field for each; field reads the value and returns true, or
// returns false for an unknown number, and tags skips the value.
func (r *reader) tags(field func(r *reader, number uint64) bool) {
	last := int64(-1)
	for n := r.uvarint(); n > 0 && r.err == nil; n-- {
		number := r.uvarint()
		size := r.plainLength()
		if r.err != nil {
			return
		}
		if int64(number) <= last {
			r.fail("tagged fields out of order")
			return
		}
		last = int64(number)
		value := reader{b: r.next(size)}
		if field == nil || !field(&value, number) {
			continue
		}
		if value.err == nil && len(value.b) > 0 {
			value.fail("tagged field too long")
		}
		if value.err != nil {
			r.err = value.err
			r.b = nil
			return
		}
	}
}

// plainLength reads a length that is stored as it is, not incremented by one as compact lengths
// are.
func (r *reader) plainLength() int {
	n := r.uvarint()
	if n > uint64(len(r.b)) {
		r.fail("length beyond the record")
		return 0
	}
	return int(n)
}
