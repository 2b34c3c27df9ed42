package readable

import (
	"fmt"
	"math/big"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	anyName   = "google.protobuf.Any"
	valueName = "google.protobuf.Value"
)

// valueFields has the field of a google.protobuf.Value for each shape.
var valueFields = [...]protoreflect.Name{null: "null_value", boolean: "bool_value", number: "number_value",
	text: "string_value", array: "list_value", object: "struct_value"}

// isWrapper reports whether a message stands for a single value, as Int32Value, Value and Struct do.
func isWrapper(m message) bool {
	name, ok := strings.CutPrefix(string(m.FullName()), "google.protobuf.")
	return ok && (name == "Value" || m.Fields().Len() == 1 && (name == "Struct" || strings.HasSuffix(name, "Value")))
}

// parts are the fields of a well-known type, by number.
type parts struct {
	n [10]int64
	s [10]string
	// hasOffset is set if a DateTime has a utc_offset, which is an empty message for UTC.
	hasOffset bool
}

const offsetTag, zoneTag = 8, 9

// decodeParts reports false for a message that parts cannot hold.
func decodeParts(data []byte) (p parts, ok bool) {
	for len(data) > 0 {
		tag, kind, size := protowire.ConsumeTag(data)
		if size < 0 || int(tag) >= len(p.n) || p.s[tag] != "" || kind != protowire.VarintType && kind != protowire.BytesType {
			return p, false
		}
		w, n := readWire(tag, kind, data[size:])
		if n < 0 || tag == zoneTag && len(w.bytes) == 0 {
			return p, false
		}
		p.n[tag], p.s[tag], data = int64(w.number), string(w.bytes), data[size+n:]
		p.hasOffset = p.hasOffset || tag == offsetTag
	}
	return p, true
}

func (p parts) encode() (out []byte) {
	for tag := range protowire.Number(len(p.n)) {
		if p.n[tag] != 0 {
			out = wire{number: uint64(p.n[tag])}.appendField(out, tag)
		} else if p.s[tag] != "" || tag == offsetTag && p.hasOffset {
			out = bytesWire([]byte(p.s[tag])).appendField(out, tag)
		}
	}
	return out
}

// numbers returns parts whose first fields are numbers.
func numbers[N int | int64](values ...N) (p parts) {
	for i, n := range values {
		p.n[i+1] = int64(n)
	}
	return p
}

// A shortForm is the notation of a well-known type as a JSON scalar.
type shortForm interface {
	// show reports false if the message must be shown with its fields.
	show(out, data []byte) ([]byte, bool)
	// write converts a scalar that replaces the message original, which can be empty.
	write(v *node, original []byte) ([]byte, error)
	sample() string
}

var shortForms = map[protoreflect.FullName]shortForm{
	"confluent.type.Decimal": confluentDecimal{},
	"google.protobuf.Timestamp": textForm{"2025-01-31T12:30:00Z",
		func(p parts) string { return time.Unix(p.n[1], p.n[2]).UTC().Format(time.RFC3339Nano) },
		func(s string) (parts, bool) {
			at, err := parseTime(time.RFC3339, s)
			return numbers(at.Unix(), int64(at.Nanosecond())), err == nil && at.Unix() >= firstSecond && at.Unix() < endSecond
		}},
	"google.protobuf.Duration": textForm{"1.5s",
		func(p parts) string { return formatNanos(p.n[1], p.n[2]) + "s" },
		func(s string) (parts, bool) {
			const maxSeconds = 315_576_000_000
			seconds, nanos, ok := parseNanos(strings.TrimSuffix(s, "s"))
			return numbers(seconds, nanos), ok && strings.HasSuffix(s, "s") && -maxSeconds <= seconds && seconds <= maxSeconds
		}},
	"google.type.Date": textForm{"2025-01-31",
		func(p parts) string { return formatDate(p.n[1:]) },
		func(s string) (parts, bool) {
			at, err := parseTime(time.DateOnly, s)
			return numbers(at.Year(), int(at.Month()), at.Day()), err == nil && at.Year() > 0
		}},
	"google.type.TimeOfDay": textForm{"12:30:00",
		func(p parts) string { return formatTime(p.n[1:]) },
		func(s string) (parts, bool) {
			at, err := parseTime(timeLayout, s)
			return numbers(at.Hour(), at.Minute(), at.Second(), at.Nanosecond()), err == nil
		}},
	"google.type.DateTime": textForm{"2025-01-31T12:30:00+01:00", formatDateTime, parseDateTime},
	"google.type.Decimal":  googleDecimal{},
	"google.type.Money": textForm{"12.5 EUR",
		func(p parts) string { return formatNanos(p.n[2], p.n[3]) + " " + p.s[1] },
		func(s string) (p parts, ok bool) {
			s, p.s[1], _ = strings.Cut(s, " ")
			p.n[2], p.n[3], ok = parseNanos(s)
			return p, ok && p.s[1] != "" && !strings.ContainsAny(p.s[1], " 0123456789")
		}},
}

// A textForm shows a message as a string if parsing that string restores all its fields.
type textForm struct {
	example string
	format  func(parts) string
	parse   func(string) (parts, bool)
}

func (f textForm) show(out, data []byte) ([]byte, bool) {
	p, ok := decodeParts(data)
	s := f.format(p)
	restored, isValid := f.parse(s)
	return appendText(out, s), ok && isValid && restored == p && utf8.ValidString(s)
}

func (f textForm) write(v *node, _ []byte) ([]byte, error) {
	p, ok := f.parse(v.text)
	if !ok {
		return nil, expected("a value such as "+f.sample(), v)
	}
	return p.encode(), nil
}

func (f textForm) sample() string { return `"` + f.example + `"` }

func formatDate(n []int64) string { return fmt.Sprintf("%04d-%02d-%02d", n[0], n[1], n[2]) }

func formatTime(n []int64) string {
	return time.Date(0, 1, 1, int(n[0]), int(n[1]), int(n[2]), int(n[3]), time.UTC).Format(timeLayout)
}

func formatDateTime(p parts) string {
	s := formatDate(p.n[1:]) + "T" + formatTime(p.n[4:])
	if offset, _ := decodeParts([]byte(p.s[offsetTag])); p.hasOffset {
		return s + time.Unix(0, 0).In(time.FixedZone("", int(offset.n[1]))).Format("Z07:00")
	}
	zone, _ := decodeParts([]byte(p.s[zoneTag]))
	return strings.TrimSuffix(s+" "+zone.s[1], " ")
}

func parseDateTime(s string) (parts, bool) {
	var zone parts
	s, zone.s[1], _ = strings.Cut(s, " ")
	at, err := parseTime(localLayout, s)
	hasOffset := err != nil && zone.s[1] == ""
	if hasOffset {
		at, err = parseTime(time.RFC3339, s)
	}
	_, offset := at.Zone()
	p := numbers(at.Year(), int(at.Month()), at.Day(), at.Hour(), at.Minute(), at.Second(), at.Nanosecond())
	p.hasOffset, p.s[offsetTag], p.s[zoneTag] = hasOffset, string(numbers(offset).encode()), string(zone.encode())
	return p, err == nil
}

// formatNanos formats units and billionths of them.
func formatNanos(units, nanos int64) string {
	n := new(big.Int).Mul(big.NewInt(units), big.NewInt(1e9))
	s := decimal{n.Add(n, big.NewInt(nanos)), 9}.appendTo(nil)
	return strings.TrimSuffix(strings.TrimRight(string(s), "0"), ".")
}

func parseNanos(s string) (units, nanos int64, ok bool) {
	d, ok := parseDecimal(s)
	if !ok {
		return 0, 0, false
	}
	d, ok = d.rescale(9)
	whole, rest := new(big.Int).QuoRem(d.unscaled, big.NewInt(1e9), new(big.Int))
	return whole.Int64(), rest.Int64(), ok && whole.IsInt64()
}
