package mask

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/internal/testkit/testwait"
	"weir/schema"
	"weir/schema/remote"
	"weir/schema/serde"
)

// nest returns a field with a length.
func nest(number protowire.Number, content string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), content))
}

func TestImportsHaveVersions(t *testing.T) {
	ctx := testwait.Context(t)
	url, broken := startRegistry(t)
	client := remote.New(remote.Config{URLs: []string{url}})
	for _, in := range []string{"", ":.team:"} {
		register := func(subject, text string, imports ...string) schema.ID {
			s := remote.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; ` + text}
			for _, name := range imports {
				s.References = append(s.References, remote.Reference{Name: name, Subject: name, Version: 1})
			}
			must(0, client.SetLevel(ctx, in+subject, "NONE"))
			return schema.ID{Number: must(client.Register(ctx, in+subject, s))}
		}
		topic := fmt.Sprint("t", len(in))
		lookUp := func(topic string, id schema.ID) (format, error) {
			return newSchemas(remote.Config{URLs: []string{url}}, testFilter(t, url, Rule{Remove: []string{"x"}}).log).
				lookUp(schemaKey{id, subject{topic: topicNames{topic, topic}}})
		}
		check := func(what string, f format, r Rule, data, want string) {
			t.Helper()
			got, _, err := f.mask(&newMasker(nil).editor, testFilter(t, url, r).rules[0].paths, []byte("\x00"+data))
			if string(got) != "\x00"+want {
				t.Errorf("%s in %q: got %q, %v, want %q", what, in, got, err, "\x00"+want)
			}
		}
		register("card", `message Card { string brand = 1; }`)
		register("card", `message Card { string brand = 1; string number = 2; }`)
		register("cust", `message Cust { string name = 1; }`)
		id := register(topic+"-value", `import "cust"; message Order { string id = 1; Cust customer = 2; map<string, Cust> by = 3; }`, "cust")
		public := register(topic+"p-value", `import public "cust";`, "cust")
		register("cust", `message Cust { string name = 1; string email = 2; }`)
		register("cust", `import "card"; message Note { string text = 1; } message Cust { string name = 1; Card card = 3; }`, "card")
		must(0, client.Delete(ctx, in+"cust", 2, false))
		must(0, client.Delete(ctx, in+"card", 2, false))

		f := must(lookUp(topic, id))
		for _, message := range []string{"", "Order"} {
			remove := func(path string) Rule { return Rule{Message: message, Remove: []string{path}} }
			check("a new field", f, remove("customer.email"), nest(2, ann+nest(2, "secret")), nest(2, ann))
			check("an import of a later version", f, remove("customer.card.number"),
				nest(2, nest(3, ann+nest(2, "secret"))), nest(2, nest(3, ann)))
			check("a value of a map", f, remove("by.*.email"), nest(3, ann+nest(2, nest(2, "secret"))), nest(3, ann+nest(2, "")))
			check("no index means an import", f, remove("name"), ann, ann)
		}
		check("the index of a public import", must(lookUp(topic+"p", public)), Rule{Remove: []string{"text"}}, ann, "")

		broken.Store("card/versions")
		if _, err := lookUp(topic, id); err == nil {
			t.Error("a schema is used without the versions of an import")
		}
		broken.Store("none")
	}
}

func TestVersionsDoNotMultiply(t *testing.T) {
	const versions, depth = 5, 6
	text := func(i int) string {
		return fmt.Sprintf(`syntax = "proto3"; message Node { Node next = 1; string f%d = %d; }`, i, i+2)
	}
	f := newTestFormat(t, schema.Protobuf, text(0)).(*protobufFormat)
	for i := 1; i < versions; i++ {
		f.versions = append(f.versions, version{Codec: must(serde.NewCodec(schema.Protobuf, text(i), nil))})
	}
	data, want := nest(6, "secret"), ""
	for range depth {
		data, want = nest(1, data), nest(1, want)
	}
	m := &newMasker(nil).editor
	got, _, err := f.mask(m, newTestRule(t, Rule{Remove: []string{"**.f4"}}), []byte("\x00"+data))
	if string(got) != "\x00"+want {
		t.Errorf("got %q, %v", got, err)
	}
	if limit := 4 * versions * (depth + 1); cap(m.readings) > limit {
		t.Errorf("got space for %d readings, want at most %d", cap(m.readings), limit)
	}
}
