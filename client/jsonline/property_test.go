package jsonline

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testseed"
	"weir/schema/recordjson"
	"weir/schema/records"
	"weir/schema/serializer"
)

type generator struct{ *rand.Rand }

func pick[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g generator) text() string {
	var text strings.Builder
	for range pick(g, 0, 1, 1, 2, 3, 9, 300) {
		text.WriteString(pick(g, "a", "b", "order ", `"`, `\`, "/", "<&>", "ü", "€", "😀", "\u2027", "\u2028", "\u2029",
			"\u202a", "\u20a8", "\ufffd", strings.Repeat("\x01", g.IntN(2)*g.IntN(100)), string(rune(g.IntN(128)))))
	}
	return text.String()
}

func (g generator) json() []byte {
	return []byte(pick(g, `null`, `1.50`, `"a\u0041\/"`, `{"a":1,"a":2}`, "{\"b\": [1, \"<\u2028>\"] }", " [\n1,\r2]\t",
		` {"value":"\/"} `, `["\ud800"]`, "[\"\xff\"]", `{"a":`, ``))
}

func (g generator) data() []byte {
	switch g.IntN(6) {
	case 0:
		return nil
	case 1:
		return g.json()
	case 2:
		return []byte(g.text() + pick(g, "\xff", "\xe2", "\xe2\x80", "\xed\xa0\x80") + g.text())
	}
	return []byte(g.text())
}

func (g generator) record() *kgo.Record {
	r := &kgo.Record{Topic: pick(g, "orders", string(g.data())), Partition: g.Int32() - 1, Offset: g.Int64() >> g.IntN(64),
		Key: g.data(), Value: g.data(), Timestamp: pick(g, time.Time{}, time.UnixMilli(-1), time.Unix(g.Int64N(1e10), 0),
			time.UnixMilli(g.Int64N(1e13)).In(time.FixedZone("", 3600)), time.UnixMilli(int64(g.Uint64())>>g.IntN(20)))}
	for range pick(g, 0, 1, 2, 2, 3, 20) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: pick(g, "a", "b", "c", string(g.data())), Value: g.data()})
	}
	return r
}

func (g generator) decoded() records.Decoded {
	switch g.IntN(4) {
	case 0:
		return records.Decoded{JSON: g.json(), Ref: records.Ref{ID: g.Int32N(3), GUID: g.text(), Message: g.text(),
			In: pick(g, "", records.InPrefix, records.InFile)}}
	case 1:
		return records.Decoded{JSON: g.json(), Serializer: pick[serializer.Format](g, "long", "double")}
	}
	return records.Decoded{}
}

func TestWriterMatchesEncodingJSON(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(testseed.Get(t), 0))}
	for range 3000 {
		r, key, value, readable, shown := g.record(), g.decoded(), g.decoded(), g.IntN(2) == 0, g.json()
		before := func() []byte { return []byte("before\n") }
		result := func(line []byte, err error) string {
			if err != nil {
				return string(line) + " and an error"
			}
			return string(line)
		}
		for name, pair := range map[string][2]string{
			"Append": {result(Append(before(), r)), result(marshalMessage(before(), r, message{}, nil, nil))},
			"AppendDownload": {result(AppendDownload(before(), r, shown)),
				result(marshalMessage(before(), r, message{Decoded: shown, DecodedSum: recordjson.Checksum(shown)}, nil, nil))},
			"AppendDecoded": {result(AppendDecoded(before(), r, key, value, readable)),
				result(marshalMessage(before(), r, decodedMessage(key, value, readable), key.JSON, value.JSON))},
			"AppendNested": {result(AppendNested(before(), r, key, value, readable)),
				result(marshalNested(before(), r, key, value, readable))},
		} {
			if pair[0] != pair[1] {
				t.Fatalf("%s:\n got %q\nwant %q", name, pair[0], pair[1])
			}
		}
	}
}

func TestLinesAreReadBack(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(testseed.Get(t), 0))}
	for range 1000 {
		r := g.record()
		r.Timestamp = time.UnixMilli(1e12 + g.Int64N(1e12))
		for i, h := range r.Headers {
			r.Headers[i].Key = strings.ToValidUTF8(h.Key, "") // names have no Base64
		}
		line, err := Append(nil, r)
		if err != nil {
			t.Fatal(err)
		}
		copied, text := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}, bytes.Clone(line)
		err = parse(text, copied)
		clear(text) // the caller reuses it
		if err != nil || !reflect.DeepEqual(copied, r) {
			t.Fatalf("%s becomes %+v, %v; want %+v", line, copied, err, r)
		}
	}
}

func order() *kgo.Record {
	return &kgo.Record{Topic: "orders", Offset: 123456, Timestamp: time.UnixMilli(1_790_000_000_123), Key: []byte("customer-4711"),
		Value:   []byte(`{"id":17,"items":[` + strings.Repeat(`{"sku":"SKU-12345","quantity":2,"price":1234.5},`, 7) + `{}]}`),
		Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("shop")}, {Key: "type", Value: []byte("order")}}}
}

func TestAppendDoesNotAllocate(t *testing.T) {
	r, out := order(), make([]byte, 0, 16<<10)
	if n := testing.AllocsPerRun(10, func() { _, _ = Append(out, r) }); n > 0 {
		t.Errorf("a line takes %v allocations", n)
	}
}

func BenchmarkAppend(b *testing.B) {
	r := order()
	var out []byte
	for b.Loop() {
		out, _ = Append(out[:0], r)
	}
}

func BenchmarkParseRecord(b *testing.B) {
	line, _ := Append(nil, order())
	var p Parser
	var r kgo.Record
	for b.Loop() {
		if _, err := p.ParseRecord(b.Context(), line, &r); err != nil {
			b.Fatal(err)
		}
	}
}
