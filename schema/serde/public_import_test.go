package serde

import (
	"testing"

	"weir/schema"
)

func TestPublicImport(t *testing.T) {
	imports := []schema.Import{
		{Name: "leaf.proto", Text: `syntax = "proto3"; package leaf; message A { int32 a = 1; } message B { message C { int32 c = 1; } }`},
		{Name: "other.proto", Text: `syntax = "proto3"; message Other {}`},
		{Name: "wrapper.proto", Text: `syntax = "proto3"; import public "leaf.proto";`},
	}
	for text, want := range map[string]string{
		`package outer; import public "leaf.proto";`:               "leaf.A",
		`import public "leaf.proto"; message Own {}`:               "Own",
		`import "leaf.proto";`:                                     "",
		`import public "leaf.proto"; import "other.proto";`:        "",
		`import public "leaf.proto"; import public "other.proto";`: "",
		`import public "leaf.proto"; enum E { NONE = 0; }`:         "",
		`import public "wrapper.proto";`:                           "",
	} {
		c, err := NewCodec(schema.Protobuf, `syntax = "proto3"; `+text, imports)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := c.TypeName(); got != want {
			t.Errorf("%s: the first type is %q, want %q", text, got, want)
		}
		if want != "leaf.A" {
			continue
		}
		if got, err := c.Encode(1, []byte(`{"a":7}`)); string(got) != "\x00\x00\x00\x00\x01\x00\x08\x07" {
			t.Errorf("encoded %q, %v", got, err)
		}
		if got, err := c.Decode([]byte("\x00\x00\x00\x00\x01\x04\x02\x00\x08\x07")); string(got) != `{"c":7}` {
			t.Errorf("decoded %s, %v", got, err)
		}
	}
}
