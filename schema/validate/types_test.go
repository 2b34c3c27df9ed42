package validate

import (
	"reflect"
	"testing"

	"weir/schema"
)

func TestParseTypes(t *testing.T) {
	for _, c := range []struct {
		format schema.Type
		text   string
		want   []Type
	}{
		{"", `{"type":"record","name":"Order","namespace":"shop","fields":[]}`, []Type{{Name: "shop.Order"}}},
		{schema.Avro, `{"type":"record","name":"a.Order","namespace":"shop","fields":[]}`, []Type{{Name: "a.Order"}}},
		{schema.Avro, `{"type":"record","name":"Order","fields":[]}`, []Type{{Name: "Order"}}},
		{schema.Avro, `{"type":"enum","name":"Order","symbols":["A"]}`, nil},
		{schema.Avro, `"string"`, nil},
		{schema.JSONSchema, `{"title":"Order","type":"object"}`, []Type{{Name: "Order"}}},
		{schema.JSONSchema, `{"type":"object"}`, nil},
		{schema.JSONSchema, `true`, nil},
		{schema.Protobuf, `syntax = "proto3"; package a.b; message One {} message Two { message In {} }`,
			[]Type{{Name: "a.b.One"}, {Name: "a.b.Two", Nested: []Type{{Name: "a.b.Two.In"}}}}},
		{schema.Protobuf, `message One {}`, []Type{{Name: "One"}}},
	} {
		if got, err := ParseTypes(c.format, c.text); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, %v", c.text, got, err)
		}
	}
	for format, text := range map[schema.Type]string{schema.Protobuf: "mess", "THRIFT": ""} {
		if _, err := ParseTypes(format, text); err == nil {
			t.Errorf("%s %q is accepted", format, text)
		}
	}
}
