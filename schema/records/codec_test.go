package records

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/remote"
)

func TestCopiedHeaderDoesNotHidePrefix(t *testing.T) {
	c := Codec{Registry: New(remote.Config{URLs: []string{startFake(t).URL}, User: "ada:a:b"})}
	shared := []kgo.RecordHeader{{Key: Value.Header(), Value: framed(1)}, {Key: "a"}}
	r := &kgo.Record{Value: framed(2, "\x02\x02\x08\x01"), Headers: shared}
	if err := c.Edit(t.Context(), r, Value, []byte(`{"id":2}`)); err != nil || string(r.Value[5:]) != "\x02\x02\x08\x02" {
		t.Errorf("edited to %q, %v", r.Value, err)
	}
	if err := c.Write(t.Context(), r, Value, Ref{ID: 2}, []byte("{}")); err != nil || len(r.Headers) != 1 || shared[1].Key != "a" {
		t.Errorf("got the headers %q from %q, %v", r.Headers, shared, err)
	}
}

func TestPlainRecordAllocatesNothing(t *testing.T) {
	c, r := Codec{Files: map[string]*File{"other-value": {}}}, &kgo.Record{Topic: strings.Repeat("t", 249), Value: []byte("{}")}
	if n := testing.AllocsPerRun(100, func() {
		if d, err := c.Decode(t.Context(), r, Value); c.Has(r, Value) || d.JSON != nil || err != nil {
			t.Errorf("got %v, %v", d, err)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestLoadFile(t *testing.T) {
	dir, files := t.TempDir(), fstest.MapFS{}
	for name, text := range map[string]string{
		"proto/shop/v1/order.proto": "\ufeff" + `syntax = "proto3"; package shop.v1; import "common/id.proto"; import "line.proto";
			import "buf/validate/validate.proto"; import "google/protobuf/timestamp.proto";
			message Order { common.ID id = 1 [(buf.validate.field).required = true]; Line line = 2; message Nested {} }`,
		"proto/shop/v1/line.proto": `syntax = "proto3"; package shop.v1; import public "../../common/id.proto"; message Line { common.ID id = 1; }`,
		"proto/common/id.proto":    `syntax = "proto3"; package common; message ID { int32 n = 1; }`,
		"far.proto":                `syntax = "proto3"; import "common/id.proto"; message Far { common.ID id = 1; }`,
		"loop.proto":               `syntax = "proto3"; import "back.proto"; message Loop {}`,
		"back.proto":               `syntax = "proto3"; import "loop.proto";`,
		"avro/order.avsc":          `{"type":"record","name":"shop.Order","fields":[{"name":"a","type":["null","Kind"]},{"name":"to","type":"Address"}]}`,
		"avro/address.avsc":        `{"type":"record","name":"Address","namespace":"shop","fields":[{"name":"city","type":"string"},{"name":"k","type":"Kind"}]}`,
		"avro/kind.avsc":           `{"type":"enum","name":"shop.Kind","symbols":["A"]}`,
		"avro/broken.avsc":         `{`,
		"two/a.avsc":               `{"type":"enum","name":"shop.Kind","symbols":["A"]}`,
		"two/b.avsc":               `{"type":"enum","name":"shop.Kind","symbols":["B"]}`,
	} {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ file, importDir, data, want string }{
		{"proto/shop/v1/order.proto", "", "\x0a\x02\x08\x07", `{"id":{"n":7}}`},
		{"far.proto", "", "", "cannot find common/id.proto"},
		{"far.proto", "proto", "\x0a\x02\x08\x07", `{"id":{"n":7}}`},
		{"far.proto", "missing", "", "cannot read the import directory"},
		{"loop.proto", "", "", "{}"},
		{"avro/order.avsc", "", "\x00\x08Lund\x00", `{"a":null,"to":{"city":"Lund","k":"A"}}`},
		{"avro/order.avsc", "two", "", "type shop.Kind is defined in"},
		{"avro/broken.avsc", "", "", "broken.avsc: "},
	} {
		var d Decoded
		f, err := LoadFile(filepath.Join(dir, c.file), "", []string{filepath.Join(dir, c.importDir)})
		if err == nil {
			d, err = Codec{Files: map[string]*File{"t-key": f}}.Decode(t.Context(), &kgo.Record{Topic: "t", Key: []byte(c.data)}, Key)
		}
		if got := fmt.Sprint(string(d.JSON), err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.file, got, c.want)
		}
	}
}
