package mask

import (
	"strings"
	"testing"

	"weir/schema"
	"weir/schema/readable"
	"weir/schema/serde"
)

const protobufSchema = `syntax = "proto3";
import "google/protobuf/struct.proto";
message Customer {
	int64 id = 1;
	string email_address = 2;
	repeated sint32 codes = 3;
	repeated Phone phones = 4;
	map<string, Phone> named = 5;
	google.protobuf.Struct more = 6;
	double score = 7;
	Level level = 8;
	message Phone { string number = 1; fixed32 code = 2; }
	enum Level { A = 0; B = 1; }
}`

const protobufCustomer = `{"id":"7","emailAddress":"ann@example.com","codes":[-1,300],"phones":[{"number":"555","code":41},{"number":"556","code":42}],` +
	`"named":{"home":{"number":"557","code":43}},"more":{"x":{"y":"hidden"}},"score":1.5,"level":"B"}`

func TestProtobuf(t *testing.T) {
	codec, err := serde.NewCodec(schema.Protobuf, protobufSchema, nil)
	if err != nil {
		t.Fatal(err)
	}
	data, err := codec.Encode(1, []byte(protobufCustomer))
	if err != nil {
		t.Fatal(err)
	}
	hashed := newMasker([]byte(testSecret)).hasher
	hash := string(hashed.appendText(nil, []byte("ann@example.com")))
	for _, c := range []struct {
		rule    Rule
		changes []string // old texts, each with the new one
	}{
		{Rule{Remove: []string{"email_address"}}, []string{"ann@example.com", ""}},
		{Rule{Hash: []string{"emailAddress"}}, []string{"ann@example.com", hash}},
		{Rule{Remove: []string{"codes", "id", "level"}}, []string{"-1,300", "", `"7"`, `"0"`, `"B"`, `"A"`}},
		{Rule{Replace: []Replacement{{"codes", "-70000"}, {"score", "2.5"}, {"id", "x"}}}, []string{"-1,300", "-70000,-70000", "1.5", "2.5", `"7"`, `"0"`}},
		{Rule{Remove: []string{"phones.number"}}, []string{`"555"`, `""`, `"556"`, `""`}},
		{Rule{Remove: []string{"**.number"}}, []string{`"555"`, `""`, `"556"`, `""`, `"557"`, `""`}},
		{Rule{Replace: []Replacement{{"named.home.code", "5"}}}, []string{"43", "5"}},
		{Rule{Remove: []string{"named.home"}}, []string{`"home":{"number":"557","code":43}`, ""}},
		{Rule{Replace: []Replacement{{"named.*", "9"}}}, []string{`"557","code":43`, `"9","code":9`}},
		{Rule{Replace: []Replacement{{"more.x.y", "gone"}}}, []string{"hidden", "gone"}},
		{Rule{Remove: []string{"$.phones[*].number", "/named/*/number"}}, []string{`"555"`, `""`, `"556"`, `""`, `"557"`, `""`}},
		{Rule{Replace: []Replacement{{"more[*].y", "gone"}}}, []string{"hidden", "gone"}},
		{Rule{Remove: []string{"other", "phones.other"}}, nil},
	} {
		f := testFilter(t, unusedRegistry, c.rule)
		f.schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(t, schema.Protobuf, protobufSchema), 1)
		got, _, err := f.maskData(newMasker([]byte(testSecret)), f.rules[0].paths, data)
		if err != nil {
			t.Errorf("%+v: %v", c.rule, err)
			continue
		}
		text, err := codec.Decode(got)
		want := strings.NewReplacer(c.changes...).Replace(protobufCustomer)
		if err != nil || string(text) != want {
			t.Errorf("%+v: %s, %v, want\n%s", c.rule, text, err, want)
		}
	}
	// Whatever is hashed still fits the schema.
	f := testFilter(t, unusedRegistry, Rule{Hash: []string{"*"}})
	f.schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(t, schema.Protobuf, protobufSchema), 1)
	got, _, err := f.maskData(newMasker([]byte(testSecret)), f.rules[0].paths, data)
	if err != nil {
		t.Fatal(err)
	}
	text, err := codec.Decode(got)
	for _, secret := range []string{"ann", ",300]", `"555"`, `"557"`, "home", "hidden", "1.5", `"B"`} {
		if err != nil || strings.Contains(string(text), secret) {
			t.Errorf("%s is in %s, %v", secret, text, err)
		}
	}
}

// Data that does not fit its schema is an error, and never ends the program. What is accepted stays
// readable.
func FuzzSchemas(f *testing.F) {
	formats := map[schema.Type]string{schema.Avro: avroSchema, schema.Protobuf: protobufSchema}
	examples := map[schema.Type]string{schema.Avro: avroCustomer, schema.Protobuf: protobufCustomer}
	filters := map[schema.Type]*Filter{}
	codecs := map[schema.Type]*serde.Codec{}
	for kind, text := range formats {
		codec, err := serde.NewCodec(kind, text, nil)
		if err != nil {
			f.Fatal(err)
		}
		data, err := codec.Encode(1, []byte(examples[kind]))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
		codecs[kind] = codec
		filters[kind] = testFilter(f, unusedRegistry, Rule{Remove: []string{"**.number", "tags.*"}, Hash: []string{"*"}})
		filters[kind].schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(f, kind, text), 1)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if id, ok := serde.SchemaID(data); !ok || id != 1 {
			return
		}
		for kind, one := range filters {
			got, _, err := one.maskData(newMasker([]byte(testSecret)), one.rules[0].paths, data)
			if _, readErr := codecs[kind].Decode(data); err != nil || readErr != nil {
				continue
			}
			if _, err := codecs[kind].Decode(got); err != nil {
				t.Fatalf("%s %q becomes %q: %v", kind, data, got, err)
			}
		}
	})
}

// Writers, readers and the filter agree on a nested message that follows a map.
func TestProtobufMessageAfterMap(t *testing.T) {
	const (
		nested   = `message Customer { string email = 1; } message Product { string title = 1; } }`
		implied  = `syntax = "proto3"; message Event { map<string, string> tags = 1; ` + nested
		declared = `syntax = "proto3"; message Event { repeated TagsEntry tags = 1; ` +
			`message TagsEntry { option map_entry = true; string key = 1; string value = 2; } ` + nested
	)
	for text, own := range map[string]string{declared: "\x04\x00\x02", implied: "\x04\x00\x00"} {
		f := testFilter(t, unusedRegistry, Rule{Remove: []string{"email"}})
		f.schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(t, schema.Protobuf, text), 1)
		// The last index can mean only Product.
		for index, want := range map[string]string{"\x04\x00\x00": "", "\x04\x00\x02": "", "\x04\x00\x04": "\n\x03ann"} {
			prefix := "\x00\x00\x00\x00\x01" + index
			got, _, err := f.maskData(newMasker([]byte(testSecret)), f.rules[0].paths, []byte(prefix+"\n\x03ann"))
			if err != nil || string(got) != prefix+want {
				t.Errorf("%q in %s: got %q, error %v", index, text, got, err)
			}
		}
		if written, err := must(readable.Parse(schema.Protobuf, text, nil)).Type("Customer"); err != nil || string(written.Index()) != own {
			t.Errorf("%s: Customer is not written as %q: %v", text, own, err)
		}
	}
}

// The first field of the second record is also the index of L5, which has no field to mask.
func TestProtobufWithoutIndexIsUnreadable(t *testing.T) {
	f := testFilter(t, unusedRegistry, Rule{Remove: []string{"email"}})
	f.schemas.known.Store(schemaKey{id: schema.ID{Number: 1}}, newTestFormat(t, schema.Protobuf, `syntax = "proto3";
		message User { bytes id = 1; string email = 2; } message Other {}
		message Deep { message L2 { message L3 { message L4 { message L5 { string title = 2; } } } } }`), 1)
	for _, payload := range []string{"\x12\x03ann", "\x0a\x04\x00\x00\x00\x00\x12\x03ann"} {
		if got, _, err := f.maskData(newMasker([]byte(testSecret)), f.rules[0].paths, []byte("\x00\x00\x00\x00\x01"+payload)); err == nil {
			t.Errorf("%q is masked as %q", payload, got)
		}
	}
}
