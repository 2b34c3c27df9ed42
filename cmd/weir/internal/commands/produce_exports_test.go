package commands

import (
	"io"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

func TestProduceExplainsExports(t *testing.T) {
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("copy", 1)
	with := Schemas{UseSchemas: true, URLs: startRegistry(t).URL, User: "ada:hush"}
	for _, c := range []struct {
		isJSON      bool
		input, want string
	}{
		{true, `{"value":"{\"n\":3}"}`, "1 record written"},
		{true, `{"key":"a"}`, `line 1: a record without "value" is a tombstone`},
		{true, "key,value", "must be uncompressed JSON lines"},
		{false, "a\t", "the value cannot be encoded"},
	} {
		var out strings.Builder
		sh.JSON = c.isJSON
		err := ProduceLines(t.Context(), sh.Options, Streams{strings.NewReader(c.input), io.Discard, &out},
			Writing{Topic: "copy", Keys: !c.isJSON, Schemas: with})
		if err != nil {
			out.WriteString(err.Error())
		}
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%q: got %s, want %s", c.input, &out, c.want)
		}
	}
}
