package readable

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"weir/internal/testkit/testseed"
)

// A generator makes schemas and their payloads without the code under test.
type generator struct {
	*rand.Rand
	names int
}

// A maker returns a random encoded value.
type maker func() []byte

func pick[T any](g *generator, all ...T) T { return all[g.IntN(len(all))] }

func (g *generator) name() string { g.names++; return fmt.Sprint("N", g.names) }

func (g *generator) long() int64 {
	return pick(g, 0, 1+g.Int64N(12), 1+g.Int64N(12), int64(g.Uint64())>>g.IntN(64), pick[int64](g, -1, math.MinInt64, math.MaxInt64))
}

func (g *generator) float() float64 {
	return pick(g, g.NormFloat64(), float64(g.long()), math.Copysign(0, -1), math.Inf(-1), 1e-30, math.Float64frombits(0x7FF8<<48))
}

// text favors strings that look like other values.
func (g *generator) text() string {
	return pick(g, "", "A", "a", "EUR", "Köln <\"\n", "12.50", "NaN", "0x01", "2025-01-31", "@type", "value", "map", "null",
		sampleUUID, "google.protobuf.Value", "😀\x00")
}

func (g *generator) bytes(n int) (b []byte) {
	for range n {
		b = append(b, byte(g.Uint32()))
	}
	return b
}

// avro returns a type, and the name that must be unique in a union.
func (g *generator) avro(depth int) (source, name string, value maker) {
	long := func(n int) []byte { return binary.AppendVarint(nil, int64(n)) }
	text := func() []byte { return appendSized(nil, g.text()) }
	name = pick(g, "null", "boolean", "int", "long", "float", "double", "string", "bytes", "enum", "fixed")
	if depth > 0 && g.IntN(3) > 0 {
		name = pick(g, "record", "union", "union", "array", "map")
	}
	source = `"` + name + `"`
	switch name {
	case "null":
		value = func() []byte { return nil }
	case "boolean":
		value = func() []byte { return []byte{byte(g.IntN(2))} }
	case "int":
		source = logical(name, pick(g, "", "date", "time-millis", "timestamp-millis"))
		value = func() []byte { return long(int(int32(g.long()))) }
	case "long":
		source = logical(name, pick(g, "", "time-micros", pick(g, "", "local-")+"timestamp-"+pick(g, "millis", "micros", "nanos")))
		value = func() []byte { return binary.AppendVarint(nil, g.long()) }
	case "float":
		value = func() []byte { return binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(g.float()))) }
	case "double":
		value = func() []byte { return binary.LittleEndian.AppendUint64(nil, math.Float64bits(g.float())) }
	case "string":
		value = text
	case "bytes":
		source = pick(g, source, amount, logical(name, "big-decimal"))
		value = func() []byte { // valid decimals have no redundant first byte
			n := append([]byte{byte(1 + g.IntN(254))}, g.bytes(g.IntN(2))...)
			return pick(g, text(), appendSized(nil, n), appendSized(nil, append(appendSized(nil, n), long(g.IntN(9)-4)...)))
		}
	case "enum":
		name = g.name()
		source = fmt.Sprintf(`{"type":"enum","name":%q,"symbols":["A","NaN"]}`, name)
		value = func() []byte { return long(g.IntN(2)) }
	case "fixed":
		name = g.name()
		size := pick(g, 1, 12, 16)
		source = fmt.Sprintf(`{"type":"fixed","name":%q,"size":%d,"logicalType":%q,"precision":38,"scale":%d}`, name, size,
			pick(g, "", "decimal", "uuid", "duration"), g.IntN(5))
		value = func() []byte { return g.bytes(size) }
	case "array", "map":
		inner, _, item := g.avro(depth - 1)
		source = fmt.Sprintf(`{"type":%q,%q:%s}`, name, map[string]string{"array": "items", "map": "values"}[name], inner)
		value = func() (out []byte) {
			n := g.IntN(3)
			for range n {
				if name == "map" {
					out = append(out, text()...)
				}
				out = append(out, item()...)
			}
			return slices.Concat(long(n), out, make([]byte, min(n, 1)))
		}
	default:
		var sources []string
		var parts []maker
		for taken, n := map[string]bool{"union": true}, 1+g.IntN(4); len(parts) < n; {
			if s, label, part := g.avro(depth - 1); name == "record" || !taken[label] {
				sources, parts, taken[label] = append(sources, s), append(parts, part), true
			}
		}
		if name == "union" {
			return "[" + strings.Join(sources, ",") + "]", name, func() []byte {
				i := g.IntN(len(parts))
				return append(long(i), parts[i]()...)
			}
		}
		name = g.name()
		return record(name, sources...), name, func() (out []byte) {
			for _, part := range parts {
				out = append(out, part()...)
			}
			return out
		}
	}
	return source, name, value
}

// protobuf returns a field, or a oneof, with numbers from tag to tag+1.
func (g *generator) protobuf(name string, tag int) string {
	kind := func() string {
		return pick(g, pick(g, "Inner", "E"),
			pick(g, strings.Fields("bool string bytes float double int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64")...),
			"google.protobuf."+pick(g, strings.Fields("Timestamp Duration Any Struct Value ListValue Empty FieldMask BoolValue BytesValue "+
				"StringValue Int32Value Int64Value UInt32Value UInt64Value FloatValue DoubleValue")...),
			"google.type."+pick(g, "Date", "TimeOfDay", "DateTime", "Decimal", "Money"))
	}
	if g.IntN(6) == 0 {
		return fmt.Sprintf("oneof %s { %s %[1]s_x = %[3]d; %s %[1]s_y = %[5]d; }", name, kind(), tag, kind(), tag+1)
	}
	form := pick(g, "%s", "optional %s", "repeated %s", "map<"+pick(g, "string", "bool", "sint64", "fixed32")+", %s>")
	return fmt.Sprintf(form+" %s = %d;", kind(), name, tag)
}

func (g *generator) fill(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		for range min(g.IntN(4), depth) {
			switch {
			case f.IsMap():
				all := m.Mutable(f).Map()
				all.Set(g.value(f.MapKey().Default(), 0).MapKey(), g.value(all.NewValue(), depth))
			case f.IsList():
				all := m.Mutable(f).List()
				all.Append(g.value(all.NewElement(), depth))
			default:
				m.Set(f, g.value(m.NewField(f), depth))
			}
		}
	}
	if g.IntN(20) == 0 {
		m.SetUnknown([]byte{0x78, 1})
	}
}

// value returns a random value of the same type as zero.
func (g *generator) value(zero protoreflect.Value, depth int) protoreflect.Value {
	n, f := g.long(), g.float()
	for _, v := range []any{n > 5, n, int32(n), uint32(n), uint64(n), protoreflect.EnumNumber(n % 3), f, float32(f), g.text(),
		pick(g, g.bytes(3), []byte(g.text()))} {
		if fmt.Sprintf("%T", v) == fmt.Sprintf("%T", zero.Interface()) {
			return protoreflect.ValueOf(v)
		}
	}
	g.fill(zero.Message(), depth-1)
	return zero
}

// json returns a JSON Schema, whose values have Python's spacing.
func (g *generator) json(depth int) (string, maker) {
	if depth == 0 || g.IntN(3) == 0 {
		kind := pick(g, "string", "integer", "number", "boolean")
		return `{"type":["null","` + kind + `"]}`, func() []byte {
			return []byte(map[string]string{"string": pick(g, `"K\u00f6ln"`, `"\/"`, `""`), "integer": fmt.Sprint(g.long()),
				"number": pick(g, "12.50", "1E+3", "null"), "boolean": "true"}[kind])
		}
	}
	inner, item := g.json(depth - 1)
	if g.IntN(2) == 0 {
		return `{"type":"array","items":` + inner + `}`, func() []byte { return fmt.Appendf(nil, "[%s, %s]", item(), item()) }
	}
	return `{"type":"object","required":["x"],"properties":{"x":` + inner + `}}`, func() []byte { return fmt.Appendf(nil, `{"x": %s}`, item()) }
}

// A subject is a type with two independent parts.
type subject struct {
	source string
	a, b   maker
	join   func(a, b []byte) []byte
	// normalize maps payloads with the same meaning to the same bytes.
	normalize func([]byte) []byte
}

func newSubject(t *testing.T, g *generator, format string) subject {
	s := subject{join: func(a, b []byte) []byte { return slices.Concat(a, b) }, normalize: bytes.Clone}
	var a, b string
	switch format {
	case "Avro":
		a, _, s.a = g.avro(3)
		b, _, s.b = g.avro(3)
		s.source = record("Root", a, b)
	case "JSON":
		a, s.a = g.json(3)
		b, s.b = g.json(3)
		s.source = fmt.Sprintf(`json{"type":"object","properties":{"a":%s,"b":%s}}`, a, b)
		s.join = func(a, b []byte) []byte { return fmt.Appendf(nil, `{"a": %s, "b": %s}`, a, b) }
		s.normalize = func(p []byte) []byte { return bytes.ReplaceAll(p, []byte(" "), nil) }
	default:
		s.source = fmt.Sprintf("Inner a = 1; Inner b = 2; enum E { ZERO = 0; ONE = 1; } message Inner { %s %s %s }",
			g.protobuf("first_one", 5), g.protobuf("second", 1), g.protobuf("third", 3))
		root := typeOf(t, s.source).format.(*protoFormat).message
		marshal := func(m proto.Message) []byte { return must(proto.MarshalOptions{Deterministic: true}.Marshal(m))(t) }
		part := func(i int) maker {
			return func() []byte {
				m := dynamicpb.NewMessage(root)
				g.fill(m.Mutable(root.Fields().Get(i)).Message(), 4)
				return marshal(m)
			}
		}
		s.a, s.b = part(0), part(1)
		s.normalize = func(p []byte) []byte {
			m := dynamicpb.NewMessage(root)
			if err := proto.Unmarshal(p, m); err != nil {
				t.Fatal(err)
			}
			return marshal(m)
		}
	}
	return s
}

func must(b []byte, err error) func(*testing.T) []byte {
	return func(t *testing.T) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
}

// TestProperties checks the package's invariants. An edit replaces the part b of a record with another
// value, which often has some of the same nested values.
func TestProperties(t *testing.T) {
	for _, format := range []string{"Avro", "Protobuf", "JSON"} {
		t.Run(format, func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(testseed.Get(t), 88))}
			var s subject
			defer func() { t.Log("last schema:", s.source) }()
			for range 300 {
				s = newSubject(t, g, format)
				kind := typeOf(t, s.source)
				must(kind.Write(kind.Sample()))(t)
				for range 5 {
					checkRecord(t, kind, s)
				}
			}
		})
	}
}

func checkRecord(t *testing.T, kind *Type, s subject) {
	a := s.a()
	original, wanted := s.join(a, s.b()), s.join(a, s.b())
	form := func(payload []byte) []byte {
		var indented bytes.Buffer
		if err := json.Indent(&indented, must(kind.Show(payload))(t), "", " "); err != nil {
			t.Fatal(err)
		}
		return indented.Bytes()
	}
	if got, err := kind.Write(form(original)); err != nil || !bytes.Equal(s.normalize(got), s.normalize(original)) {
		t.Fatalf("%s\nis written as %x, %v; want %x", form(original), got, err, original)
	}
	if got, err := kind.Edit(original, form(original)); err != nil || !bytes.Equal(got, original) {
		t.Fatalf("%s\nis copied as %x, %v; want %x", form(original), got, err, original)
	}
	got, err := kind.Edit(original, form(wanted))
	if err != nil || !bytes.Equal(s.normalize(got), s.normalize(wanted)) || !bytes.Contains(got, a) {
		t.Fatalf("%s\nedited to %s\nis %x, %v; want %x", form(original), form(wanted), got, err, wanted)
	}
}
