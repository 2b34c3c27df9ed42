package mask

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/schema/avro"
)

// avroFormat is Avro's binary encoding of a type.
type avroFormat struct{ root *avro.Type }

var errNotAvro = errors.New("not valid Avro for its schema")

func (f *avroFormat) mask(m *editor, paths []path, data []byte) ([]byte, bool, error) {
	if f.root.Kind == avro.Bytes { // it has no fields, and Confluent's serializers omit its length
		return data, false, nil
	}
	m.reset(data)
	end := m.maskAvro(f.root, 0, 0, m.begin(paths))
	if end != len(data) || m.err != nil {
		return nil, false, errNotAvro
	}
	masked, changed := m.close()
	return masked, changed, nil
}

// maskAvro reads a value like scanAvro, and masks the fields in it.
func (m *editor) maskAvro(t *avro.Type, at, depth int, l level) int {
	if l.start == l.end || depth > maxNesting { // no path leads into the value
		return scanAvro(t, m.in, at, depth)
	}
	switch t.Kind {
	case avro.Union:
		return m.maskUnion(t, at, depth+1, l)
	case avro.Array, avro.Map:
		return m.maskItems(t, at, depth+1, l, nil)
	case avro.Record:
		for i := range t.Fields {
			f := &t.Fields[i]
			inner, action := m.enterField(l, f.Name)
			at = m.maskAvroField(f, at, depth+1, inner, action)
			m.leave(inner)
			if at < 0 {
				return -1
			}
		}
		return at
	}
	return scanAvro(t, m.in, at, depth)
}

// maskUnion masks the value of a union, or the fields in it.
func (m *editor) maskUnion(t *avro.Type, at, depth int, around level) int {
	branch, next := readBranch(t, m.in, at)
	if next < 0 || branch.Kind == avro.Null {
		return next
	}
	defer m.leave(level{start: len(m.positions)})
	l, a := m.enterBranch(t, branch, around)
	if a != nil {
		return m.maskAvroField(&avro.Field{Type: t}, at, depth, l, a)
	}
	return m.maskAvro(branch, next, depth, l)
}

// enterBranch is enterField for the value of a union. Paths can omit the branch. They can also name it as
// Avro's JSON encoding does, or as the readable form does if it must: {"@type": ..., "value": ...}.
func (m *editor) enterBranch(union, branch *avro.Type, around level) (level, *action) {
	names := append(make([]string, 0, 3), branch.FullName())
	isNull := func(t *avro.Type) bool { return t.Kind == avro.Null }
	if len(union.Items) > 2 || len(union.Items) == 2 && !slices.ContainsFunc(union.Items, isNull) {
		names = append(names, "@type")
		isOwn := func(f avro.Field) bool { return strings.EqualFold(f.Name, wrapped) }
		if branch.Kind != avro.Record || !slices.ContainsFunc(branch.Fields, isOwn) {
			names = append(names, wrapped)
		} else {
			around = m.passWrapper(around)
		}
	}
	if branch.Kind == avro.Record || branch.Kind == avro.Array || branch.Kind == avro.Map {
		return m.enterNamed(around, label, names...)
	}
	return m.enterNamed(around, wrapper, names...)
}

// maskAvroField masks a field of a record, or the fields in it.
func (m *editor) maskAvroField(f *avro.Field, at, depth int, l level, a *action) int {
	switch {
	case a == nil:
		return m.maskAvro(f.Type, at, depth, l)
	case a.kind != remove:
		return m.changeAvro(f.Type, at, depth, a)
	}
	end := scanAvro(f.Type, m.in, at, depth)
	if end < 0 {
		return -1
	}
	m.cut(at, end)
	m.note(f.AppendRemoved(m.out))
	return end
}

// note stores the output of a function, or its error.
func (m *editor) note(out []byte, err error) {
	if err != nil {
		m.err = err
		return
	}
	m.out = out
}

// maskItems masks an array or a map. The action each applies to all elements, and to the keys of a
// map. If it is nil, the paths of the level around select the elements. Each element gets a block
// of its own, because the number of elements and their size can change.
func (m *editor) maskItems(t *avro.Type, at, depth int, around level, each *action) int {
	for {
		n, next := readBlock(m.in, at)
		if n == 0 {
			return next
		}
		m.cut(at, next)
		for at = next; n > 0; n-- {
			next = m.maskItem(t, at, depth, around, each)
			if next <= at {
				return -1
			}
			at = next
		}
	}
}

// maskItem masks an element of an array or a map.
func (m *editor) maskItem(t *avro.Type, at, depth int, around level, each *action) int {
	start := at
	var key []byte
	if t.Kind == avro.Map {
		if key, at = readAvroText(m.in, at); at < 0 {
			return -1
		}
	}
	a := each
	l := m.levelFrom(len(m.positions))
	if each == nil && t.Kind == avro.Map {
		l, a = m.enterKey(around, key)
	} else if each == nil {
		l, a = m.enterElement(around)
	}
	defer m.leave(l)
	if a != nil && a.kind == remove {
		end := scanAvro(t.Items[0], m.in, at, depth)
		if end >= 0 {
			m.cut(start, end)
		}
		return end
	}
	m.cut(start, start)
	m.out = binary.AppendVarint(m.out, 1) // the elements of the block
	if each != nil && t.Kind == avro.Map {
		m.cut(start, at)
		m.appendAvroHash(key)
	}
	if a != nil {
		return m.changeAvro(t.Items[0], at, depth, a)
	}
	return m.maskAvro(t.Items[0], at, depth, l)
}

// changeAvro reads a value, and replaces or hashes it. Null stays null.
func (m *editor) changeAvro(t *avro.Type, at, depth int, a *action) int {
	if depth > maxNesting {
		return -1
	}
	switch {
	case t.Kind == avro.Union:
		branch, next := readBranch(t, m.in, at)
		if next < 0 {
			return -1
		}
		return m.changeAvro(branch, next, depth+1, a)
	case a.kind == hashValue && t.Kind == avro.Record:
		for i := range t.Fields {
			at = m.changeAvro(t.Fields[i].Type, at, depth+1, a)
			if at < 0 {
				return -1
			}
		}
		return at
	case a.kind == hashValue && (t.Kind == avro.Array || t.Kind == avro.Map):
		return m.maskItems(t, at, depth+1, level{}, a)
	}
	end := scanAvro(t, m.in, at, depth)
	if end < 0 || t.Kind == avro.Null {
		return end
	}
	m.cut(at, end)
	if a.kind == replace {
		m.note(appendReplacement(m.out, t, a))
	} else {
		m.hashAvro(t, m.in[at:end])
	}
	return end
}

// appendReplacement appends the new value of a field, or the zero value if the new one does not fit
// the type.
func appendReplacement(out []byte, t *avro.Type, a *action) ([]byte, error) {
	if t.Kind == avro.String || t.Kind == avro.Bytes {
		out = binary.AppendVarint(out, int64(len(a.with)))
		return append(out, a.with...), nil
	}
	for _, json := range [][]byte{a.other, a.text} {
		if changed, err := t.AppendData(out, string(json)); err == nil {
			return changed, nil
		}
	}
	return t.AppendZero(out)
}

// hashAvro appends the hash of a value without nested values. If a type has few possible values,
// such as a boolean, the value becomes zero: anybody could find it by trying all of them.
func (m *editor) hashAvro(t *avro.Type, old []byte) {
	logical := ""
	if value := t.Property("logicalType"); value != nil {
		logical, _ = value.Text()
	}
	switch t.Kind {
	case avro.String:
		text, _ := readAvroText(old, 0)
		if logical == "uuid" {
			m.appendAvroUUID(text)
		} else {
			m.appendAvroHash(text)
		}
	case avro.Bytes:
		content, _ := readAvroText(old, 0)
		m.out = binary.AppendVarint(m.out, 16)
		m.out = append(m.out, m.hasher.sum(content)[:16]...)
	case avro.Fixed:
		sum := m.hasher.sum(old)
		for i := range old {
			m.out = append(m.out, sum[i%len(sum)])
		}
	case avro.Int, avro.Long:
		n, _ := readLong(old, 0)
		m.out = binary.AppendVarint(m.out, m.hashInteger(n, t.Kind == avro.Int, logical))
	case avro.Float:
		f := math.Float32frombits(binary.LittleEndian.Uint32(old))
		hash := m.hasher.hashNumber(strconv.AppendFloat(nil, float64(f), 'g', -1, 32))
		m.out = binary.LittleEndian.AppendUint32(m.out, math.Float32bits(float32(hash>>(numberBits-24))))
	case avro.Double:
		f := math.Float64frombits(binary.LittleEndian.Uint64(old))
		hash := m.hasher.hashNumber(strconv.AppendFloat(nil, f, 'g', -1, 64))
		m.out = binary.LittleEndian.AppendUint64(m.out, math.Float64bits(float64(hash)))
	default:
		m.note(t.AppendZero(m.out))
	}
}

// The limits of hashed times. Avro's libraries refuse a time of day that is longer than a day, and
// many programs read no dates after the year 9999, or times that do not fit into 64 bits as
// nanoseconds, which are those after 2262. The limit of dates is higher, because there are few of
// them, and different dates should rarely have the same hash.
const (
	dayMillis  = 24 * 60 * 60 * 1000
	maxDays    = 2_900_000
	maxSeconds = 9_200_000_000
)

// hashInteger returns the hash of an int or a long.
func (m *editor) hashInteger(n int64, isInt bool, logical string) int64 {
	hash := int64(m.hasher.hashNumber(strconv.AppendInt(nil, n, 10)))
	if isInt {
		hash >>= numberBits - 31
	}
	switch logical {
	case "time-millis":
		hash %= dayMillis
	case "time-micros":
		hash %= dayMillis * 1000
	case "date":
		hash %= maxDays
	case "timestamp-millis", "local-timestamp-millis": // smaller units fit because of numberBits
		hash %= maxSeconds * 1000
	}
	return hash
}

func (m *editor) appendAvroHash(text []byte) {
	m.out = binary.AppendVarint(m.out, 32)
	m.out = m.hasher.appendText(m.out, text)
}

// appendAvroUUID appends a hash that has the form of a UUID.
func (m *editor) appendAvroUUID(text []byte) {
	digits := m.hasher.appendText(nil, text)
	m.out = binary.AppendVarint(m.out, 36)
	for i, c := range digits {
		if i == 8 || i == 12 || i == 16 || i == 20 {
			m.out = append(m.out, '-')
		}
		m.out = append(m.out, c)
	}
}
