package serde

import (
	"testing"

	"weir/schema"
)

func TestLoadsProtobufSchemas(t *testing.T) {
	const (
		variant = `syntax = "proto3"; import "confluent/type/variant.proto"; message M { confluent.type.Variant v = 1; }`
		json    = `{"v":{"metadata":"AQ==","value":"Ag=="}}`
		data    = "\x0a\x06\x0a\x01\x01\x12\x01\x02"
	)
	for name, c := range map[string]struct {
		text, json, data string
		imports          []schema.Import
	}{
		"built-in Variant": {variant, json, data, nil},
		"registered Variant": {variant, json, data, []schema.Import{{Name: "confluent/type/variant.proto",
			Text: `syntax = "proto3"; package confluent.type; message Variant { bytes metadata = 1; bytes value = 2; }`}}},
		"normalized enum": {`syntax = "proto3"; message M { E e = 1; N.F f = 2; } enum E { LOW = -1; NONE = 0; HIGH = 1; }
			message N { enum F { A = -2; B = -1; C = 0; } }`, `{"e":"HIGH","f":"C"}`, "\x08\x01", nil},
		"proto2 enum": {`message M { optional E e = 1; } enum E { LOW = -1; NONE = 0; }`, `{"e":"LOW"}`, "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := newTestCodec(t, schema.Protobuf, c.text, c.imports...).Decode([]byte("\x00\x00\x00\x00\x01\x00" + c.data))
			if err != nil || string(got) != c.json {
				t.Errorf("got %s, %v; want %s", got, err, c.json)
			}
		})
	}
}
