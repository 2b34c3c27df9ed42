package mask

import (
	"testing"

	"weir/protocol/record"
	"weir/schema"
)

func TestIDInHeader(t *testing.T) {
	f := testFilter(t, "http://127.0.0.1:1", Rule{Remove: []string{"card"}}) // all schemas are cached
	asAvro, asProto, asBytes, unknown := schema.ID{Number: 1}, schema.ID{GUID: [16]byte{2}}, schema.ID{Number: 3}, schema.ID{Number: 4}
	for _, part := range []subject{{isKey: true}, {}} {
		f.schemas.known.Store(schemaKey{asAvro, part}, newTestFormat(t, schema.Avro, `{"type":"record","name":"R","fields":[{"name":"card","type":"string"}]}`), 1)
		f.schemas.known.Store(schemaKey{asProto, part}, newTestFormat(t, schema.Protobuf, `syntax = "proto3"; message A {} message B { string card = 1; }`), 1)
		f.schemas.known.Store(schemaKey{asBytes, part}, newTestFormat(t, schema.Avro, `"bytes"`), 1)
		f.schemas.known.Store(schemaKey{unknown, part}, unreadable{errNotAvro}, 1)
	}
	const card = "\x204111111111111111" // an Avro string, and also a JSON number
	for _, c := range []struct {
		header     []byte
		data, want string
	}{
		{asAvro.Encode(nil), card, "\x00"},
		{asProto.Encode([]byte{2, 2}), "\x0a\x01x", ""},
		{asProto.Encode(nil), "\x02\x02\x0a\x01x", "null"},
		{unknown.Encode(nil), card, "null"},
		{[]byte("\x07"), card, "null"},
		// The header was copied from another record.
		{asBytes.Encode(nil), "\x00\x00\x00\x00\x01" + card, "\x00\x00\x00\x00\x01\x00"},
		{asBytes.Encode(nil), `{"card":1}`, "{}"},
		{asAvro.Encode(nil), `{"card":1}`, "{}"},
	} {
		r := &record.Record{Key: []byte(c.data), Value: []byte(c.data)}
		r.AddHeader(schema.ValueHeader, asBytes.Encode(nil)) // the last one counts
		r.AddHeader(schema.ValueHeader, c.header)
		r.AddHeader(schema.KeyHeader, c.header)
		changed, err := f.maskRecord(newMasker(nil), r, &masks{key: f.rules[0].paths, value: f.rules[0].paths})
		for _, got := range [][]byte{r.Key, r.Value} {
			if got == nil {
				got = []byte("null")
			}
			if string(got) != c.want || !changed || err != nil {
				t.Errorf("%q with the header %q: got %q, %v, want %q", c.data, c.header, got, err, c.want)
			}
		}
	}
}
