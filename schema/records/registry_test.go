package records

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"weir/schema/remote"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	orderAvro = `{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"id","type":"long"},{"name":"note","type":["null","string"]},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"to","type":"shop.Address"}]}`
	addressAvro = `{"type":"record","name":"Address","namespace":"shop","fields":[{"name":"city","type":"string"}]}`
	orderProto  = `syntax = "proto3"; package shop; import "shop/address.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto";
		message First {}
		message Order { int64 id = 1; Address to = 2; google.protobuf.Timestamp at = 3; google.protobuf.Any more = 4;
		  message Line { string item = 1; repeated int32 counts = 2; } }`
	addressProto = `syntax = "proto3"; package shop; message Address { string city_name = 1; }`
)

// fake is a schema registry with the schemas of this test.
type fake struct {
	*httptest.Server
	asked atomic.Int64
}

func startFake(t *testing.T) *fake {
	t.Helper()
	answer := func(kind, text, references string) string {
		quoted, _ := json.Marshal(text)
		return fmt.Sprintf(`{"schemaType":%q,"schema":%s,"references":[%s]}`, kind, quoted, references)
	}
	f := &fake{}
	answers := map[string]string{
		"/schemas/ids/1": answer("", orderAvro, `{"name":"shop.Address","subject":"an/address","version":3}`),
		"/subjects/an%2Faddress/versions/3?deleted=true": answer("AVRO", addressAvro, ""),
		"/schemas/ids/2": answer("PROTOBUF", orderProto, `{"name":"shop/address.proto","subject":"address","version":1}`),
		"/subjects/address/versions/1?deleted=true": answer("PROTOBUF", addressProto, ""),
		"/schemas/ids/3": answer("JSON", `{"type":"object"}`, `{"name":"x","subject":"x","version":1}`),
		"/schemas/ids/4": answer("", `"bytes"`, ""),
		"/schemas/ids/5": answer("", `{"type":"array","items":"null"}`, ""),
		"/schemas/ids/6": answer("", `{"type":"record","name":"N","fields":[{"name":"next","type":["null","N"]}]}`, ""),
		"/schemas/ids/20": answer("", `{"type":"record","name":"All","fields":[{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
			{"name":"day","type":{"type":"int","logicalType":"date"}},{"name":"tags","type":{"type":"map","values":["null",{"type":"enum","name":"Kind","symbols":["A","B"]}]}},{"name":"raw","type":"bytes"},
			{"name":"kind","type":"Kind"},{"name":"share","type":"double"},{"name":"id","type":{"type":"fixed","name":"Id","size":2}}]}`, ""),
		"/schemas/ids/21": answer("PROTOBUF", `syntax = "proto2"; package p; import "google/protobuf/struct.proto"; enum E { A = 1; B = 3; }
			message All { optional E e = 1; repeated sint32 z = 2 [packed = true]; map<int32, In> m = 3; optional float f = 4; optional google.protobuf.Struct j = 5;
			  optional google.protobuf.Int64Value w = 6; optional group G = 7 { optional int32 n = 1; } message In { optional string s = 1; } }`, ""),
		"/schemas/ids/22": answer("PROTOBUF", `syntax = "proto3"; import "confluent/meta.proto"; import "confluent/type/decimal.proto"; import "google/type/date.proto";
			message Row { google.type.Date day = 1; google.type.TimeOfDay at = 2; confluent.type.Decimal price = 3 [(confluent.field_meta) = { params: [{ key: "scale", value: "2" }] }];
			  google.type.Money cost = 4; google.type.DateTime when = 5; google.type.DayOfWeek on = 6; google.protobuf.Duration took = 7; google.type.LatLng place = 8;
			  google.type.Decimal rate = 9; google.type.DateTime local = 10; google.type.Interval span = 11; google.protobuf.Option option = 12; }`, ""),
		"/schemas/ids/23": answer("PROTOBUF", `syntax = "proto3"; import "gone.proto"; enum E { option allow_alias = true; NONE = 0; FIRST = 1; SECOND = 1; }
			message M { E e = 1; gone.Type one = 2; repeated gone.Type many = 3; }`, ""),
		"/schemas/ids/7":                         answer("", `{"type":"record"`, ""),
		"/schemas/ids/8":                         answer("PROTOBUF", `syntax = "proto3"; message A {`, ""),
		"/schemas/ids/9":                         answer("THRIFT", `x`, ""),
		"/schemas/ids/10":                        answer("", `"string"`, `{"name":"gone","subject":"gone","version":1}`),
		"/schemas/ids/11":                        `<html>hello</html>`,
		"/schemas/ids/12":                        answer("", `"`+strings.Repeat("x", remote.MaxSchema)+`"`, ""),
		"/schemas/ids/13":                        answer("PROTOBUF", `syntax = "proto3"; import "other.proto"; message A { B b = 1; }`, ""),
		"/schemas/ids/14":                        answer("", `"string"`, `{"name":"a","subject":"loop","version":1}`),
		"/subjects/loop/versions/1?deleted=true": answer("", `"string"`, `{"name":"a","subject":"loop","version":1}`),
	}
	f.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.asked.Add(1)
		if name, password, _ := r.BasicAuth(); name != "ada" || password != "a:b" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		a, ok := answers[r.URL.RequestURI()]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			a = `{"error_code":40403,"message":"Schema not found"}`
		}
		fmt.Fprint(w, a)
	}))
	t.Cleanup(f.Close)
	return f
}

// framed returns data as a serializer writes it.
func framed(id byte, data ...any) []byte {
	return []byte("\x00\x00\x00\x00" + string(rune(id)) + fmt.Sprint(data...))
}

func decodeValue(ctx context.Context, r *Registry, data []byte) (Decoded, error) {
	return Codec{Registry: r}.Decode(ctx, &kgo.Record{Value: data}, Value)
}

func TestDecode(t *testing.T) {
	f := startFake(t)
	r := New(remote.Config{URLs: []string{"http://127.0.0.1:1", f.URL + "/"}, User: "ada:a:b"})
	message := func(fields ...string) string { return strings.Join(fields, "") }
	field := func(number protowire.Number, data string) string {
		return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), data))
	}
	order := message("\x08\x2a", field(2, field(1, "Lund")), field(3, "\x08\x01"))
	for _, x := range []struct {
		data []byte
		want string // JSON, or an error
	}{
		{framed(1, "\x54\x02\x04h<\xd0\x0f\x08Lund"), `Avro shop.Order 1 {"id":42,"note":"h<","at":"1970-01-01T00:00:01Z","to":{"city":"Lund"}}`},
		{framed(1, "\x54\x00\xd0\x0f\x08Lund"), `Avro shop.Order 1 {"id":42,"note":null,"at":"1970-01-01T00:00:01Z","to":{"city":"Lund"}}`},
		{framed(2, "\x02\x02", order), `Protobuf shop.Order 2 {"id":42,"to":{"city_name":"Lund"},"at":"1970-01-01T00:00:01Z"}`},
		{framed(2, "\x04\x02\x00", field(1, "pen"), field(2, "\x01\x02")), `Protobuf shop.Order.Line 2 {"item":"pen","counts":[1,2]}`},
		{framed(2, "\x00"), `Protobuf shop.First 2 {}`},
		{framed(2, "\x02\x02", field(4, field(1, "example.com/other.Type"))), `Protobuf shop.Order 2 {"id":0,"more":{"type_url":"example.com/other.Type","value":""}}`},
		{framed(20, "\x04\x01\x00\xc8\x01\x04\x02b\x00\x02a\x02\x02\x00\x04\x01\x02\x00\x00\x00\x00\x00\x00\x00\xf8\x7f", "ok"),
			`Avro All 20 {"price":2.56,"day":"1970-04-11","tags":{"b":null,"a":"B"},"raw":"0x0102","kind":"A","share":"NaN","id":"ok"}`},
		{framed(3, `{"a":1}`), `JSON Schema  3 {"a":1}`},
		{framed(4, "raw"), `Avro  4 "raw"`},

		{framed(1, "\x54\x02\x04hi"), "the data does not match schema 1: "},
		{framed(1, "\x54\x00\xd0\x0f\x08Lundx"), "the data does not match schema 1: 1 bytes follow the value"},
		{framed(2, "\x02\x08"), "the data does not match schema 2: it refers to a message that is not in the schema"},
		{framed(2, ""), "the data does not match schema 2: it has no message index"},
		{framed(2, "\x02\x02\xff"), "the data does not match schema 2: "},
		{framed(3, `{"a"`), "the data does not match schema 3: it is not JSON"},
		{framed(5, "\xfe\xff\xff\xff\xff\xff\x01\x00"), "the data does not match schema 5: "},
		{framed(6, strings.Repeat("\x02", 1_000_000)), "the data does not match schema 6: "},
		{framed(7, "x"), "the Avro schema is invalid: "},
		{framed(8, "x"), "the Protobuf schema is invalid: "},
		{framed(9, "x"), `schemas of type "THRIFT" are not supported`},
		{framed(10, "x"), "the schema registry does not have version 1 of gone, which the schema references"},
		{framed(12, "x"), "the schema registry's response is larger than 4 MiB"},
		{framed(13, "\x00", field(1, "x"), field(2, "y")), `Protobuf A 13 {"b":"0x78","(unknown fields)":"0x120179"}`},
		{framed(21, "\x00", "\x08\x03\x12\x03\x02\x04\x01", "\x1a\x04\x08\x01\x12\x00", "\x1a\x07\x08\x02\x12\x03\x0a\x01z", "\x25\x00\x00\x80\x3f", "\x2a\x09\x0a\x07\x0a\x01k\x12\x02\x08\x00", "\x32\x02\x08\x07", "\x3b\x08\x05\x3c"),
			`Protobuf p.All 21 {"e":"B","z":[1,2,-1],"m":{"1":{},"2":{"s":"z"}},"f":1,"j":{"k":null},"w":7,"g":{"n":5}}`},
		{framed(22, "\x00", field(1, "\x08\xe8\x0f\x10\x05\x18\x06"), field(2, "\x08\x0d\x18\x09\x20\x80\xca\xb5\xee\x01"), field(3, "\x0a\x02\xfb\x2e\x10\x09\x18\x02")),
			`Protobuf Row 22 {"day":"2024-05-06","at":"13:00:09.5","price":-12.34,"on":"DAY_OF_WEEK_UNSPECIFIED"}`},
		{framed(22, "\x00", field(1, "\x10\x05\x18\x06"), field(2, ""), field(3, "\x0a\x01\x07\x18\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"), "\x30\x02"),
			`Protobuf Row 22 {"day":{"year":0,"month":5,"day":6},"at":"00:00:00","price":7e2,"on":"TUESDAY"}`},
		{framed(22, "\x00", field(3, ""), field(4, "\x0a\x03EUR\x10\x0c\x18\x80\xca\xb5\xee\x01"), field(5, "\x08\xe8\x0f\x10\x01\x18\x02\x42\x03\x08\xa0\x38"), field(7, "\x08\x01")),
			`Protobuf Row 22 {"price":0,"cost":"12.5 EUR","when":"2024-01-02T00:00:00+02:00","on":"DAY_OF_WEEK_UNSPECIFIED","took":"1s"}`},
		{framed(22, "\x00", field(8, ""), field(9, field(1, "1.50")), field(10, "\x08\xe8\x0f\x10\x01\x18\x02"+field(9, field(1, "Asia/Tokyo"))), field(11, field(1, "\x08\x01")), field(12, field(1, "a"))),
			`Protobuf Row 22 {"on":"DAY_OF_WEEK_UNSPECIFIED","place":{"latitude":0,"longitude":0},"rate":1.50,"local":"2024-01-02T00:00:00 Asia/Tokyo","span":{"start_time":"1970-01-01T00:00:01Z"},"option":{"name":"a"}}`},
		{framed(23, "\x00", "\x08\x01\x10\x05", field(3, "x"), field(3, "y")), `Protobuf M 23 {"e":"FIRST","one":5,"many":["0x78","0x79"]}`},
		{framed(21, "\x00", "\x32\x01"), "the data does not match schema 21: "},
		{framed(21, "\x00", "\x0a\x00"), "field e has a value of another type"},
		{framed(14, "\x02x"), `Avro  14 "x"`},
		{framed(99, "x"), "the schema registry has no schema 99"},
		{framed(1, strings.Repeat("x", maxData)), "data of more than 1 MB is not decoded"},
		{[]byte("text"), "  0 "},
		{framed(11, "x"), "does not respond like a schema registry"},
	} {
		d, err := decodeValue(t.Context(), r, x.data)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%s %s %d %s", d.Format, d.Type, d.ID, d.JSON)
		}
		if err == nil && got != x.want || err != nil && !strings.Contains(got, x.want) || len(got) > 500 {
			t.Errorf("%.40q: %s\nwant %s", x.data, got, x.want)
		}
	}
}

// Every page shows many records of few schemas, and refreshes itself.
func TestSchemasAreKept(t *testing.T) {
	f := startFake(t)
	r := New(remote.Config{URLs: []string{f.URL}, User: "ada:a:b"})
	const perLookup = 2 // the contexts, and the schema
	for range 50 {
		if _, err := decodeValue(t.Context(), r, framed(3, "{}")); err != nil {
			t.Fatal(err)
		}
	}
	if n := f.asked.Load(); n != perLookup {
		t.Errorf("the registry was asked %d times for a schema", n)
	}
	// Numbers look like data with ever other schemas.
	for id := range 10 * maxMissing {
		if _, err := decodeValue(t.Context(), r, []byte{0, 1, byte(id >> 8), byte(id), 1, 0}); err == nil {
			t.Fatal("there is a schema that nobody has written")
		}
	}
	if n := f.asked.Load(); n != perLookup*(1+maxMissing) {
		t.Errorf("the registry was asked %d times, want %d", n, perLookup*(1+maxMissing))
	}
}

func TestRegistryIsAway(t *testing.T) {
	var asked atomic.Int64
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the client followed a redirect") }))
	defer elsewhere.Close()
	for want, handle := range map[string]http.HandlerFunc{
		"responded with status 500":   func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(500) },
		"responded with status 302":   func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, elsewhere.URL, http.StatusFound) },
		"rejected the credentials in": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(403) },
		"does not respond":            func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		asked.Store(0)
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { asked.Add(1); handle(w, r) }))
		r := New(remote.Config{URLs: []string{s.URL}})
		for id := byte(1); id < 20; id++ {
			if _, err := decodeValue(t.Context(), r, framed(id, "x")); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %s", err, want)
			}
		}
		if n := asked.Load(); n > 2 { // Go's client repeats a request whose connection was closed
			t.Errorf("%s: the registry was asked %d times", want, n)
		}
		s.Close()
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := decodeValue(ctx, New(remote.Config{}), framed(1, "x")); err == nil {
		t.Error("without an address there is a schema")
	}
}
