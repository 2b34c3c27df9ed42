package mask

import (
	"math"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"weir/schema/serde"
)

// changeScalars replaces or hashes the value of a field, or all values of a packed one.
func (m *editor) changeScalars(f *field, a *action) bool {
	m.cut(f.value, f.end)
	if !f.isPacked() {
		m.changeScalar(f, m.in[f.value:f.end], a)
		return true
	}
	values, _ := protowire.ConsumeBytes(m.in[f.value:f.end])
	start := len(m.out)
	for len(values) > 0 {
		size := protowire.ConsumeFieldValue(f.Number(), serde.WireType(f.Kind()), values)
		if size < 0 {
			return false
		}
		m.changeScalar(f, values[:size], a)
		values = values[size:]
	}
	m.insertLength(start)
	return true
}

// changeScalar appends the new value for an old one.
func (m *editor) changeScalar(f *field, old []byte, a *action) {
	isHash := a.kind == hashValue
	switch f.Kind() {
	case protoreflect.StringKind, protoreflect.BytesKind:
		content, _ := protowire.ConsumeBytes(old)
		switch {
		case !isHash:
			m.out = protowire.AppendString(m.out, a.with)
		case f.Kind() == protoreflect.StringKind:
			m.out = protowire.AppendVarint(m.out, 32)
			m.out = m.hasher.appendText(m.out, content)
		default:
			m.out = protowire.AppendBytes(m.out, m.hasher.sum(content)[:16])
		}
	case protoreflect.BoolKind: // a hash of two possible values would hide nothing
		m.out = protowire.AppendVarint(m.out, protowire.EncodeBool(!isHash && a.with == "true"))
	case protoreflect.EnumKind:
		value := f.Enum().Values().Get(0)
		if named := f.Enum().Values().ByName(protoreflect.Name(a.with)); !isHash && named != nil {
			value = named
		}
		m.out = protowire.AppendVarint(m.out, uint64(int64(value.Number())))
	default:
		if isHash {
			m.appendHashedNumber(f, old)
		} else {
			m.out = appendParsed(m.out, f.Kind(), a.with)
		}
	}
}

// timeFields are the fields of Google's types for dates and times, with their lowest value and the
// number of values. Clients refuse others.
var timeFields = map[protoreflect.FullName]struct{ first, count uint64 }{
	"google.protobuf.Timestamp.seconds": {0, maxSeconds},
	"google.protobuf.Timestamp.nanos":   {0, 1e9},
	"google.protobuf.Duration.seconds":  {0, maxSeconds},
	"google.protobuf.Duration.nanos":    {0, 1e9},
	"google.type.Date.year":             {1, 9999},
	"google.type.Date.month":            {1, 12},
	"google.type.Date.day":              {1, 28},
	"google.type.DateTime.year":         {1, 9999},
	"google.type.DateTime.month":        {1, 12},
	"google.type.DateTime.day":          {1, 28},
	"google.type.DateTime.hours":        {0, 24},
	"google.type.DateTime.minutes":      {0, 60},
	"google.type.DateTime.seconds":      {0, 60},
	"google.type.DateTime.nanos":        {0, 1e9},
	"google.type.TimeOfDay.hours":       {0, 24},
	"google.type.TimeOfDay.minutes":     {0, 60},
	"google.type.TimeOfDay.seconds":     {0, 60},
	"google.type.TimeOfDay.nanos":       {0, 1e9},
}

// appendHashedNumber appends the hash of a number. The hash is an integer that is not negative.
func (m *editor) appendHashedNumber(f *field, old []byte) {
	kind := f.Kind()
	hash := m.hasher.hashNumber(appendNumber(nil, kind, old))
	if kind == protoreflect.FloatKind {
		hash >>= numberBits - 24
	} else if integerBits(kind) == 32 {
		hash >>= numberBits - 31
	}
	if limits, ok := timeFields[f.FullName()]; ok {
		hash = limits.first + hash%limits.count
	}
	m.out = appendParsed(m.out, kind, strconv.FormatUint(hash, 10))
}

// appendNumber appends the text of an encoded number.
func appendNumber(out []byte, kind protoreflect.Kind, value []byte) []byte {
	var n uint64
	switch serde.WireType(kind) {
	case protowire.Fixed32Type:
		short, _ := protowire.ConsumeFixed32(value)
		n = uint64(short)
	case protowire.Fixed64Type:
		n, _ = protowire.ConsumeFixed64(value)
	default:
		n, _ = protowire.ConsumeVarint(value)
	}
	switch kind {
	case protoreflect.FloatKind:
		return strconv.AppendFloat(out, float64(math.Float32frombits(uint32(n))), 'g', -1, 32)
	case protoreflect.DoubleKind:
		return strconv.AppendFloat(out, math.Float64frombits(n), 'g', -1, 64)
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		return strconv.AppendInt(out, protowire.DecodeZigZag(n), 10)
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		return strconv.AppendInt(out, int64(int32(n)), 10)
	case protoreflect.Int64Kind, protoreflect.Sfixed64Kind:
		return strconv.AppendInt(out, int64(n), 10)
	}
	return strconv.AppendUint(out, n, 10)
}

// appendParsed appends the encoding of a number, or of 0 if the text does not fit the kind.
func appendParsed(out []byte, kind protoreflect.Kind, text string) []byte {
	switch kind {
	case protoreflect.FloatKind:
		f, _ := strconv.ParseFloat(text, 32)
		return protowire.AppendFixed32(out, math.Float32bits(float32(f)))
	case protoreflect.DoubleKind:
		f, _ := strconv.ParseFloat(text, 64)
		return protowire.AppendFixed64(out, math.Float64bits(f))
	}
	n := parseInteger(kind, text)
	switch serde.WireType(kind) {
	case protowire.Fixed32Type:
		return protowire.AppendFixed32(out, uint32(n))
	case protowire.Fixed64Type:
		return protowire.AppendFixed64(out, n)
	}
	return protowire.AppendVarint(out, n)
}

func integerBits(kind protoreflect.Kind) int {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Uint32Kind,
		protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return 32
	}
	return 64
}

// parseInteger returns the bits of a whole number, or 0 if it does not fit the kind.
func parseInteger(kind protoreflect.Kind, text string) uint64 {
	signed, err := strconv.ParseInt(text, 10, integerBits(kind))
	n := uint64(signed)
	switch kind {
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		n, err = strconv.ParseUint(text, 10, integerBits(kind))
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		n = protowire.EncodeZigZag(signed)
	}
	if err != nil {
		return 0
	}
	return n
}
