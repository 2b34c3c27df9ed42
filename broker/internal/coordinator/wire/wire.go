package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"weir/protocol"
)

// ErrShort reports a record that is shorter than its schema.
var ErrShort = fmt.Errorf("%w: the record is too short", protocol.ErrMalformed)

func Append8(b []byte, v int8) []byte   { return append(b, byte(v)) }
func Append16(b []byte, v int16) []byte { return binary.BigEndian.AppendUint16(b, uint16(v)) }
func Append32(b []byte, v int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(v)) }
func Append64(b []byte, v int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(v)) }

// AppendString appends a string of at most math.MaxInt16 bytes. Requests cannot carry a longer one,
// and the broker shortens the ids that it creates.
func AppendString(b []byte, s string) []byte { return append(Append16(b, int16(len(s))), s...) }

// AppendNullable appends a string, or null for nil.
func AppendNullable(b []byte, s *string) []byte {
	if s == nil {
		return Append16(b, -1)
	}
	return AppendString(b, *s)
}

// AppendBytes appends bytes with an int32 length.
func AppendBytes(b, v []byte) []byte { return append(Append32(b, int32(len(v))), v...) }

// AppendUvarint appends a length, a count or a tag.
func AppendUvarint(b []byte, v int) []byte { return binary.AppendUvarint(b, uint64(v)) }

// AppendCompact appends a compact string.
func AppendCompact(b []byte, s string) []byte { return append(AppendUvarint(b, len(s)+1), s...) }

// AppendCompactNullable appends a compact string, or null for nil.
func AppendCompactNullable(b []byte, s *string) []byte {
	if s == nil {
		return append(b, 0)
	}
	return AppendCompact(b, *s)
}

// AppendCompactBytes appends compact bytes.
func AppendCompactBytes(b, v []byte) []byte { return append(AppendUvarint(b, len(v)+1), v...) }

// AppendCompactStrings appends a compact array of compact strings.
func AppendCompactStrings(b []byte, list []string) []byte {
	b = AppendUvarint(b, len(list)+1)
	for _, s := range list {
		b = AppendCompact(b, s)
	}
	return b
}

// AppendCompactInts appends a compact array of int32.
func AppendCompactInts(b []byte, list []int32) []byte {
	b = AppendUvarint(b, len(list)+1)
	for _, n := range list {
		b = Append32(b, n)
	}
	return b
}

// AppendTag appends a tagged field. The function encode appends its value.
func AppendTag(b []byte, tag int, encode func([]byte) []byte) []byte {
	body := encode(nil)
	b = AppendUvarint(b, tag)
	b = AppendUvarint(b, len(body))
	return append(b, body...)
}

// Reader decodes a record field by field. After the first read beyond the end, Bad is set and all
// reads return zero values.
type Reader struct {
	B   []byte // bytes that are not read yet
	Bad bool
}

// Fail marks the record as malformed. Callers use it when the schema does not allow a value.
func (r *Reader) Fail() { r.B, r.Bad = nil, true }

// Next reads n bytes. The result is a slice of the record.
func (r *Reader) Next(n int) []byte {
	if n < 0 || n > len(r.B) {
		r.Fail()
		return nil
	}
	v := r.B[:n]
	r.B = r.B[n:]
	return v
}

func (r *Reader) Int8() int8 {
	if v := r.Next(1); v != nil {
		return int8(v[0])
	}
	return 0
}

func (r *Reader) Int16() int16 {
	if v := r.Next(2); v != nil {
		return int16(binary.BigEndian.Uint16(v))
	}
	return 0
}

func (r *Reader) Int32() int32 {
	if v := r.Next(4); v != nil {
		return int32(binary.BigEndian.Uint32(v))
	}
	return 0
}

func (r *Reader) Int64() int64 {
	if v := r.Next(8); v != nil {
		return int64(binary.BigEndian.Uint64(v))
	}
	return 0
}

func (r *Reader) UUID() (id protocol.UUID) {
	copy(id[:], r.Next(len(id)))
	return id
}

// Uvarint reads an unsigned varint of at most 31 bits, which is enough for lengths, counts and
// tags.
func (r *Reader) Uvarint() int {
	v, n := binary.Uvarint(r.B)
	if n <= 0 || v > math.MaxInt32 {
		r.Fail()
		return 0
	}
	r.B = r.B[n:]
	return int(v)
}

// nullableBytes reads a string without copying it. It returns nil for null.
func (r *Reader) nullableBytes(flexible bool) []byte {
	var n int
	if flexible {
		n = r.Uvarint() - 1
	} else {
		n = int(r.Int16())
	}
	if r.Bad || n == -1 {
		return nil
	}
	return r.Next(n)
}

// StringBytes reads a string that must not be null. The result is a slice of the record.
func (r *Reader) StringBytes(flexible bool) []byte {
	v := r.nullableBytes(flexible)
	if v == nil {
		r.Fail()
	}
	return v
}

// String reads a string that must not be null.
func (r *Reader) String(flexible bool) string { return string(r.StringBytes(flexible)) }

// NullableString reads a string, and returns nil for null.
func (r *Reader) NullableString(flexible bool) *string {
	v := r.nullableBytes(flexible)
	if v == nil {
		return nil
	}
	s := string(v)
	return &s
}

// length reads the length of bytes or of an array. It is -1 for null.
func (r *Reader) length(flexible bool) int {
	if flexible {
		return r.Uvarint() - 1
	}
	return int(r.Int32())
}

// Bytes reads bytes that must not be null. The result is a slice of the record.
func (r *Reader) Bytes(flexible bool) []byte { return r.Next(r.length(flexible)) }

// Count reads the length of an array whose elements take at least size bytes each. Null is an
// error. So is a length for which the record has too few bytes, because the caller allocates memory
// by it.
func (r *Reader) Count(flexible bool, size int) int { return r.count(r.length(flexible), size) }

// NullableCount is like Count, but returns 0 for null.
func (r *Reader) NullableCount(flexible bool, size int) int {
	if n := r.length(flexible); n != -1 {
		return r.count(n, size)
	}
	return 0
}

func (r *Reader) count(n, size int) int {
	if n < 0 || n > len(r.B)/size {
		r.Fail()
		return 0
	}
	return n
}

// Strings reads a compact array of compact strings.
func (r *Reader) Strings() []string {
	n := r.Count(true, 1)
	list := make([]string, 0, n)
	for range n {
		list = append(list, r.String(true))
	}
	return list
}

// Ints reads a compact array of int32.
func (r *Reader) Ints() []int32 {
	n := r.Count(true, 4)
	list := make([]int32, 0, n)
	for range n {
		list = append(list, r.Int32())
	}
	return list
}

// Tags reads tagged fields and passes each to known, which may be nil. Like Kafka, it skips the
// fields that known does not read.
func (r *Reader) Tags(known func(tag int, field *Reader)) {
	for n := r.Uvarint(); n > 0 && !r.Bad; n-- {
		tag, field := r.Tag()
		if r.Bad || known == nil {
			continue
		}
		known(tag, &field)
		if field.Bad {
			r.Fail()
		}
	}
}

// Tag reads one tagged field. It is the faster way to read tagged fields: the caller first reads
// their number with Uvarint, and then calls Tag that many times.
func (r *Reader) Tag() (tag int, field Reader) {
	tag = r.Uvarint()
	return tag, Reader{B: r.Next(r.Uvarint())}
}

// End returns the error of all reads so far. Like Kafka, it ignores bytes after the known fields.
func (r *Reader) End() error {
	if r.Bad {
		return ErrShort
	}
	return nil
}

// Version reads the version of a value and checks it against the highest known one.
func (r *Reader) Version(highest int16) (int16, error) {
	v := r.Int16()
	if r.Bad {
		return 0, ErrShort
	}
	if v < 0 || v > highest {
		return 0, fmt.Errorf("%w: the value has version %d, the highest known version is %d",
			protocol.ErrMalformed, v, highest)
	}
	return v, nil
}

// ErrUnknown reports a record of a type that this broker does not support, for example from a later
// version of Kafka.
var ErrUnknown = errors.New("record type is not supported")
