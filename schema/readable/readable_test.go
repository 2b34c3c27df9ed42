package readable

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/schema"
)

// typeOf parses a schema. Protobuf is abbreviated to the body of a message, and a JSON Schema has the
// prefix "json".
func typeOf(t testing.TB, source string) *Type {
	t.Helper()
	kind := schema.Protobuf
	switch rest, isJSON := strings.CutPrefix(source, "json"); {
	case isJSON:
		kind, source = schema.JSONSchema, rest
	case json.Valid([]byte(source)):
		kind = schema.Avro
	case !strings.HasPrefix(source, "syntax"):
		source = `syntax = "proto3"; message M { ` + source + " }"
	}
	s, err := Parse(kind, source, nil)
	if err != nil {
		t.Fatalf("%s: %v", source, err)
	}
	return s.types[0]
}

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func logical(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

// record has the fields a, b and so on.
func record(name string, types ...string) string {
	var fields []string
	for i, t := range types {
		fields = append(fields, fmt.Sprintf(`{"name":"%c","type":%s}`, 'a'+i, t))
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

const (
	amount    = `{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}`
	stringMap = `{"type":"map","values":"string"}`
)

var events = "[" + record("Placed", `"int"`) + "," + record("Cancelled", `"int"`) + "," + record("Paid", `"int"`, `"int"`) + "]"

var variableScale = record("io.debezium.data.VariableScaleDecimal", `"int"`, `"bytes"`)

// forms are payloads and their readable forms.
var forms = []struct{ schema, payload, json string }{
	{record("R", amount), "04 04e2", `{"a":12.50}`},
	{record("R", `["null",`+variableScale+`]`, `"bytes"`), "02 00 0231 0231", `{"a":{"a":0,"b":"0x31"},"b":"1"}`},
	{amount, "ff", `-0.01`},
	{amount, "0080", `1.28`},
	{amount, "31322e3530", `"0x31322e3530"`}, // exceeds the precision
	{`{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":6}`, "ffff80", `-128`},
	{logical("bytes", "big-decimal"), "04 04e2 06", `1.250`},
	{logical("int", "date"), "01", `"1969-12-31"`},
	{logical("int", "time-millis"), "02", `"00:00:00.001"`},
	{logical("int", "time-millis"), "01", `-1`},
	{logical("long", "timestamp-micros"), "01", `"1969-12-31T23:59:59.999999Z"`},
	{logical("long", "timestamp-millis"), "feffffffffffffffff01", `9223372036854775807`},
	{logical("long", "local-timestamp-nanos"), "ffffffffffffffffff01", `"1677-09-21T00:12:43.145224192"`},
	{`"bytes"`, "30783031", `"0x30783031"`},
	{`"bytes"`, "c3b6", `"ö"`},
	{`"double"`, "0000000080842e41", `1000000`},
	{`["null","string"]`, "02 0278", `"x"`},
	{`["int","long"]`, "02 0a", `{"@type":"long","value":5}`},
	{`["string","float"]`, "02 0000c07f", `{"@type":"float","value":"NaN"}`},
	{`["string",` + logical("int", "date") + `]`, "00 0278", `"x"`},
	{events, "02 02", `{"@type":"Cancelled","value":{"a":1}}`},
	{events, "04 02 04", `{"a":1,"b":2}`},
	{`["null",` + stringMap + `]`, "02 02 066d6170 00 00", `{"map":""}`},
	{`["null",` + stringMap + `]`, "02 04 0a4074797065 00 0a76616c7565 00 00", `{"@type":"map","value":{"@type":"","value":""}}`},

	{"int64 order_id = 1;", "08 8407", `{"order_id":900}`},
	{"int32 b = 2; int32 a = 1;", "0801 1002 1803", `{"b":2,"a":1,"(unknown fields)":"0x1803"}`},
	{"optional int32 a = 1; oneof o { M b = 2; string c = 3; }", "0800 1a00", `{"a":0,"c":""}`},
	{"map<bool, M> a = 1; repeated sint32 b = 2;", "0a04 0801 1200 1202 0102", `{"a":{"true":{"a":{},"b":[]}},"b":[-1,1]}`},
	{"google.protobuf.Timestamp a = 1;", "0a02 0801", `{"a":"1970-01-01T00:00:01Z"}`},
	{"google.protobuf.Timestamp a = 1;", "0a06 108094ebdc03", `{"a":{"seconds":0,"nanos":1000000000}}`},
	{"google.protobuf.Value a = 1;", "0a02 0800", `{"a":null}`},
	{"google.protobuf.Value a = 1;", "0a00", `{"a":{"@type":"google.protobuf.Value","value":"0x"}}`},
	{"google.protobuf.Any a = 1;", "0a04 0a022f4d", `{"a":{"@type":"/M","value":{}}}`},
	{"google.protobuf.Any a = 1;", "0a04 0a022f58", `{"a":{"type_url":"/X","value":""}}`},
	{"google.type.Money a = 1;", "0a07 0a03455552 100c", `{"a":"12 EUR"}`},
	{"google.type.DateTime a = 1;", "0a08 0801 1001 1801 4200", `{"a":"0001-01-01T00:00:00Z"}`},
	{"google.type.Decimal a = 1;", "0a05 0a03312e30", `{"a":1.0}`},
	{"confluent.type.Decimal a = 1;", "0a08 0a0204e2 1004 1802", `{"a":12.50}`},
	{"confluent.type.Decimal a = 1;", "0a08 0a0204e2 1001 1802", `{"a":{"value":"0x04e2","precision":1,"scale":2}}`},
	{"gone.Type a = 1; repeated gone.Type b = 2;", "0805 120178", `{"a":5,"b":["0x78"]}`},
	{`syntax = "proto2"; message M { optional group G = 1 { optional int32 n = 1; } }`, "0b 0805 0c", `{"g":{"n":5}}`},
}

func TestForms(t *testing.T) {
	for _, x := range forms {
		kind, payload := typeOf(t, x.schema), unhex(t, x.payload)
		if got, err := kind.Show(payload); err != nil || string(got) != x.json {
			t.Errorf("%s: %x is shown as %s, %v; want %s", x.schema, payload, got, err, x.json)
		}
		if got, err := kind.Write([]byte(x.json)); err != nil || !bytes.Equal(got, payload) {
			t.Errorf("%s: %s is written as %x, %v; want %x", x.schema, x.json, got, err, payload)
		}
	}
}

func TestInput(t *testing.T) {
	millis := logical("long", "timestamp-millis")
	for _, x := range []struct{ schema, input, want string }{
		{amount, `"12.5"`, `12.50`},
		{amount, `1e2`, `100.00`},
		{millis, `"2025-01-31T12:30:00+01:00"`, `"2025-01-31T11:30:00Z"`},
		{`["null",` + millis + `]`, `1000`, `"1970-01-01T00:00:01Z"`},
		{`"long"`, `9007199254740993.0`, `9007199254740993`},
		{events, `{"Paid":{"b":2,"a":1}}`, `{"a":1,"b":2}`},
		{record("R", amount+`,"default":"\u0004\u00e2"`, `["long","int"],"default":1`, record("S", `"int","default":7`)+`,"default":{}`),
			`{}`, `{"a":12.50,"b":{"@type":"long","value":1},"c":{"a":7}}`},
		{"int64 order_id = 1; M next = 2;", `{"orderId":"900","next":null}`, `{"order_id":900}`},
	} {
		kind := typeOf(t, x.schema)
		payload, err := kind.Write([]byte(x.input))
		if got, _ := kind.Show(payload); err != nil || string(got) != x.want {
			t.Errorf("%s: %s becomes %s, %v; want %s", x.schema, x.input, got, err, x.want)
		}
	}
}

func TestRejectedInput(t *testing.T) {
	doubling := record("R0", `"int","default":1`)
	for i := range 60 {
		doubling = record(fmt.Sprint("R", i+1), doubling+`,"default":{}`, fmt.Sprintf(`"R%d","default":{}`, i))
	}
	for _, x := range []struct{ schema, input, want string }{
		{record("R", `{"type":"array","items":`+amount+`}`), `{"a":[1,1.005]}`, `field "a[1]": expected at most 2 digits after`},
		{variableScale, `{"a":2,"b":"1250"}`, "in hexadecimal"},
		{events, `{"x":1}`, "name the type first"},
		{amount, `10000`, "at most 6 digits"},
		{amount, `"12,50"`, "a decimal number"},
		{amount, `1e999999999`, "a decimal number"},
		{logical("long", "timestamp-millis"), `"2025-01-31T12:30:00"`, `such as "2025-01-31T12:30:00Z"`},
		{logical("long", "timestamp-millis"), `"2025-01-31T12:30:00.0001Z"`, "precision of 1ms"},
		{logical("long", "timestamp-nanos"), `"2500-01-31T12:30:00Z"`, "1678 to 2261"},
		{logical("long", "timestamp-nanos"), `"2025-01-31T12:30:00.0000000001Z"`, "a value such as"},
		{"google.protobuf.Timestamp a = 1;", `{"a":"2025-01-31T12:30:00.0000000001Z"}`, "a value such as"},
		{`"int"`, `2147483648`, "32-bit integer"},
		{`"float"`, `1e39`, "32-bit floating-point"},
		{`"bytes"`, `"0x123"`, "pairs of hexadecimal digits"},
		{`"bytes"`, `"\u0004\u00e2"`, "in hexadecimal"},
		{`"string"`, `"\ud800"`, "unpaired surrogate"},
		{`"string"`, "\n\nx", "line 3"},
		{events, `{"a":1}`, "fits both Placed and Cancelled"},
		{record("R", `"int","default":1`), `{"A":2}`, `has no field "A"`},
		{record("R", `"int"`), `{"a":1,"a":2}`, "occurs twice"},
		{record("R", `"int"`), `{}`, "no default"},
		{record("R", `"R","default":{}`), `{}`, "nested too deeply"},
		{doubling, `{}`, "more than 16 MB"},
		{"oneof o { int32 a = 1; int32 b = 2; }", `{"a":1,"b":2}`, "remove one"},
		{"uint32 total = 1;", `{"totl":1}`, `did you mean "total"?`},
		{"uint32 a = 1;", `{"a":-1}`, "unsigned 32-bit"},
		{"uint32 a = 1;", `{"(unknown fields)":"0x18"}`, "encoded Protobuf fields"},
		{"google.type.Money a = 1;", `{"a":12.5}`, `"12.5 EUR"`},
		{"gone.Type a = 1;", `{"a":"PAID"}`, "lacks the type gone.Type"},
		{`json{"type":"integer"}`, `"x"`, "got string, want integer"},
	} {
		if got, err := typeOf(t, x.schema).Write([]byte(x.input)); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%.100s: %s gives %.20x, %v; want %s", x.schema, x.input, got, err, x.want)
		}
	}
}

// The originals are valid, but not what Write would produce.
func TestEditKeepsBytes(t *testing.T) {
	text := func(s string) string { return hex.EncodeToString([]byte(s)) }
	for _, x := range []struct{ schema, original, from, to, want string }{
		{record("R", amount, `"string"`, `"int"`), "06 0004e2 02ff 02", `"c":1`, `"c":2`, "06 0004e2 02ff 04"},
		{record("R", `{"type":"array","items":"int"}`, `"int"`), "01 02 02 02 04 00 02", `"b":1`, `"b":2`, "01 02 02 02 04 00 04"},
		{`{"type":"array","items":` + amount + `}`, "04 0201 040002 00", `0.01,`, ``, "02 040002 00"},
		{`["null",{"type":"map","values":` + record("R", amount, `"int"`) + `}]`, "02 02 02ff 040001 02 00", `"b":1`, `"b":2`, "02 02 02ff 040001 04 00"},
		{"int32 a = 1; int32 b = 2; repeated int32 c = 3;", "1801 4807 1000 0801 1802", `"a":1`, `"a":2`, "1801 4807 1000 0802 1802"},
		{"repeated int32 c = 3;", "188100 1802", `2]`, `3]`, "188100 1803"},
		{"M a = 1; int32 b = 2; int32 c = 3;", "0a03108100 0a021801", `"c":1`, `"c":2`, "0a05 108100 1802"},
		{"oneof o { int32 a = 1; int32 b = 2; }", "0801 1002", `"b":2`, ``, ""},
		{"confluent.type.Decimal a = 1;", "0a08 0a0204e2 1009 1802", `12.50`, `13`, "0a08 0a020514 1009 1802"},
		{"json{}", text("{\"a\": \"K\\u00f6ln\",\n \"b\": 1}\n"), `\u00f6ln","b":1`, `öln","b":2`, text("{\"a\": \"K\\u00f6ln\",\n \"b\": 2}\n")},
	} {
		kind, original := typeOf(t, x.schema), unhex(t, x.original)
		shown, err := kind.Show(original)
		if err != nil {
			t.Fatal(x.schema, err)
		}
		got, err := kind.Edit(original, bytes.Replace(shown, []byte(x.from), []byte(x.to), 1))
		if err != nil || !bytes.Equal(got, unhex(t, x.want)) {
			t.Errorf("%s: the edit of %s gives %x, %v; want %s", x.schema, shown, got, err, x.want)
		}
	}
}

func TestStandardFormWins(t *testing.T) {
	pair := record("R", amount, `["null",`+amount+`]`)
	for _, x := range []struct{ schema, input, payload, warning string }{
		{pair, `{"a":"\u0004â","b":null}`, "0404e2 00", ""},
		{pair, `{"a":12.50,"b":"12.50"}`, "0404e2 02 0404e2", ""},
		{pair, `{"a":"\u0004â","b":{"bytes":"12.50"}}`, "0404e2 02 0a31322e3530", `field "b": "12.50" looks readable, but the standard form stores it as one byte for each`},
		{amount, `"12,50"`, "31322c3530", "one byte for each"},
		{amount, `"$.5"`, "242e35", "one byte for each"},
		{amount, `"1.005"`, "312e303035", "one byte for each"},
		{`"bytes"`, `"0x01"`, "30783031", "one byte for each"},
		{"bytes a = 1;", `{"a":"AQ=="}`, "0a0101", ""},
		{"bytes a = 1;", `{"a":"0x01"}`, "0a03d31d35", "Base64"},
		{"bytes a = 1;", `{"a":"a b"}`, "0a03612062", ""},
	} {
		got, warning, err := typeOf(t, x.schema).WriteStandard([]byte(x.input))
		if err != nil || !bytes.Equal(got, unhex(t, x.payload)) || !strings.Contains(warning, x.warning) || x.warning == "" && warning != "" {
			t.Errorf("%s gives %x, %q, %v; want %s, %q", x.input, got, warning, err, x.payload, x.warning)
		}
	}
	_, _, err := typeOf(t, record("R", `"bytes"`, amount)).WriteStandard([]byte(`{"a":"ö","b":0}`))
	if err == nil || !strings.Contains(err.Error(), "specify the readable form") {
		t.Errorf("bytes that depend on the form give the error %v", err)
	}
}

func TestMessageTypes(t *testing.T) {
	s, err := Parse(schema.Protobuf, `syntax = "proto3"; package p;
		message A { map<string, string> m = 1; message Line {} } message B { message Line {} }`, nil)
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"p.A", "p.A.Line", "p.B", "p.B.Line"}; !slices.Equal(s.Messages(), want) {
		t.Errorf("got %v, want %v", s.Messages(), want)
	}
	for name, index := range map[string]string{"": "00", "A.Line": "040000", "B": "0202", "p.B.Line": "040200"} {
		byName, err := s.Type(name)
		if err != nil {
			t.Fatal(err)
		}
		if read, _, err := s.ReadType(unhex(t, index)); err != nil || read != byName || !bytes.Equal(byName.Index(), unhex(t, index)) {
			t.Errorf("%q has index %x, want %s: %v", name, byName.Index(), index, err)
		}
	}
	for _, name := range []string{"Line", "C"} {
		if _, err := s.Type(name); err == nil || !strings.Contains(err.Error(), "p.B.Line") {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestSamples(t *testing.T) {
	for source, want := range map[string]string{
		record("R", amount, `["null","R"]`, `"string","default":"EUR"`):                                                           `{"a":0.00,"b":null,"c":"EUR"}`,
		"M next = 1; oneof o { google.type.Date a = 2; bool b = 3; }":                                                             `{"a":"2025-01-31"}`,
		`json{"properties":{"a":{"$ref":"#/$defs/a"},"next":{"$ref":"#"}},"$defs":{"a":{"type":["null","integer"],"minimum":5}}}`: `{"a":5}`,
	} {
		if got := typeOf(t, source).Sample(); string(got) != want {
			t.Errorf("%s: got %s, want %s", source, got, want)
		}
	}
}

// FuzzRoundTrip checks that whatever is shown is accepted and shown again, and whatever is accepted can
// be shown.
func FuzzRoundTrip(f *testing.F) {
	var types []*Type
	for i, x := range forms {
		types = append(types, typeOf(f, x.schema))
		f.Add(uint8(i), unhex(f, x.payload), []byte(x.json))
	}
	f.Fuzz(func(t *testing.T, i uint8, payload, input []byte) {
		kind := types[int(i)%len(types)]
		show := func(payload []byte, err error) []byte {
			t.Helper()
			shown, failure := kind.Show(payload)
			if err != nil || failure != nil {
				t.Fatalf("%x: %v, %v", payload, err, failure)
			}
			return shown
		}
		written, rejected := kind.Write(input)
		shown, invalid := kind.Show(payload)
		if errs := fmt.Sprint(rejected, invalid); strings.Contains(errs, "runtime error") {
			t.Fatal(errs)
		}
		if rejected == nil {
			show(written, nil)
		}
		if invalid != nil {
			return
		}
		if again := show(kind.Write(shown)); !bytes.Equal(again, shown) && !bytes.Contains(shown, []byte("\uFFFD")) && !isShortened(shown, again) {
			t.Errorf("%s becomes %s", shown, again)
		}
		if rejected == nil {
			show(kind.Edit(payload, input))
		}
	})
}

// isShortened reports whether a well-known type, which was shown with its fields because of an unusual
// encoding, now has its short form.
func isShortened(shown, again []byte) bool {
	return bytes.HasPrefix(shown, []byte(`{"a":{`)) && !bytes.HasPrefix(again, []byte(`{"a":{`))
}

func TestSampleOfVariableScale(t *testing.T) {
	if got := typeOf(t, variableScale).Sample(); !bytes.Contains(got, []byte(`"0x00"`)) {
		t.Errorf("%s", got)
	}
}

// Showing Protobuf reuses its state.
func TestShowAfterFailure(t *testing.T) {
	typ := typeOf(t, "int32 a = 1;")
	if got, err := typ.Show(unhex(t, "08")); err == nil {
		t.Errorf("a truncated payload is shown as %s", got)
	}
	if got, err := typ.Show(unhex(t, "08 01")); err != nil || string(got) != `{"a":1}` {
		t.Errorf("the next payload is shown as %s, %v", got, err)
	}
}
