package registry

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

// A typedValue is a field's type, its readable form, and what each deserializer must read.
// java is empty if it equals python.
type typedValue struct{ kind, readable, python, java string }

func logical(kind, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, kind, name)
}

const someUUID = "123e4567-e89b-42d3-a456-426614174000"

// Python's Avro library returns the underlying value of the logical types that it lacks, and its
// months have 30 days.
var avroValues = []typedValue{
	{`{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}`, `12345678901234567890.50`, "12345678901234567890.50", ""},
	{`{"type":"fixed","name":"D","size":8,"logicalType":"decimal","precision":18,"scale":2}`, `-12.50`, "-12.50", ""},
	{logical("bytes", "big-decimal"), `1.250`, "0404e206", "1.250"},
	{logical("string", "uuid"), `"` + someUUID + `"`, strings.ReplaceAll(someUUID, "-", ""), someUUID},
	{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, `"` + someUUID + `"`, strings.ReplaceAll(someUUID, "-", ""), someUUID},
	{`{"type":"fixed","name":"P","size":12,"logicalType":"duration"}`, `"1 months, 2 days, 3 ms"`, "32 days, 0:00:00.003000", "P1M2T00:00:00.003"},
	{logical("int", "date"), `"1969-12-31"`, "1969-12-31", ""},
	{logical("int", "time-millis"), `"23:59:58.125"`, "23:59:58.125000", "23:59:58.125"},
	{logical("long", "time-micros"), `"00:00:01.000001"`, "00:00:01.000001", ""},
	{logical("long", "timestamp-millis"), `"1969-07-20T20:17:40.5Z"`, "1969-07-20 20:17:40.500000+00:00", "1969-07-20T20:17:40.500Z"},
	{logical("long", "timestamp-micros"), `"2025-01-31T12:30:00.000001Z"`, "2025-01-31 12:30:00.000001+00:00", "2025-01-31T12:30:00.000001Z"},
	{logical("long", "timestamp-nanos"), `"2025-01-31T12:30:00.000000001Z"`, "1738326600000000001", "2025-01-31T12:30:00.000000001Z"},
	{logical("long", "local-timestamp-millis"), `"2025-01-31T12:30:00.001"`, "2025-01-31 12:30:00.001000", "2025-01-31T12:30:00.001"},
	{logical("long", "local-timestamp-micros"), `"2025-01-31T12:30:00.000001"`, "2025-01-31 12:30:00.000001", "2025-01-31T12:30:00.000001"},
	{logical("long", "local-timestamp-nanos"), `"2025-01-31T12:30:00.000000001"`, "1738326600000000001", "2025-01-31T12:30:00.000000001"},
	{`["null","string"]`, `"Köln"`, "Köln", ""},
	{`["long","double"]`, `{"@type":"long","value":1790000000000005001}`, "1790000000000005001", ""},
	{`"bytes"`, `"0x00ff"`, "00ff", ""},
}

// Messages are printed in Protobuf's text format.
var protobufValues = []typedValue{
	{"int64", `1790000000000005001`, "1790000000000005001", ""},
	{"bytes", `"0x00ff"`, "00ff", ""},
	{"confluent.type.Decimal", `-12.50`, "-12.50", ""},
	{"google.protobuf.Timestamp", `"1969-12-31T23:59:59.5Z"`, "seconds: -1 nanos: 500000000", ""},
	{"google.protobuf.Duration", `"-1.5s"`, "seconds: -1 nanos: -500000000", ""},
	{"google.protobuf.Any", `{"@type":"example.com/First","value":{"id":7}}`, `type_url: "example.com/First" value: "x\007"`, `type_url: "example.com/First" value: "x\a"`},
	{"google.protobuf.Struct", `{"a":null}`, `fields { key: "a" value { null_value: NULL_VALUE } }`, ""},
	{"google.protobuf.Value", `1.5`, "number_value: 1.5", ""},
	{"google.protobuf.ListValue", `[false,"x"]`, `values { bool_value: false } values { string_value: "x" }`, ""},
	{"google.protobuf.Empty", `{}`, "", ""},
	{"google.protobuf.FieldMask", `{"paths":["a_b"]}`, `paths: "a_b"`, ""},
	{"google.protobuf.BoolValue", `true`, "value: true", ""},
	{"google.protobuf.StringValue", `"x"`, `value: "x"`, ""},
	{"google.protobuf.BytesValue", `"0xff"`, `value: "\377"`, ""},
	{"google.protobuf.FloatValue", `0.1`, "value: 0.1", ""},
	{"google.protobuf.DoubleValue", `0.1`, "value: 0.1", ""},
	{"google.protobuf.Int32Value", `-1`, "value: -1", ""},
	{"google.protobuf.Int64Value", `-9223372036854775808`, "value: -9223372036854775808", ""},
	{"google.protobuf.UInt32Value", `4294967295`, "value: 4294967295", ""},
	{"google.protobuf.UInt64Value", `18446744073709551615`, "value: 18446744073709551615", ""},
	{"google.type.Date", `"2025-01-31"`, "year: 2025 month: 1 day: 31", ""},
	{"google.type.TimeOfDay", `"12:30:01.5"`, "hours: 12 minutes: 30 seconds: 1 nanos: 500000000", ""},
	{"google.type.DateTime", `"2025-01-31T12:00:00-01:00"`, "year: 2025 month: 1 day: 31 hours: 12 utc_offset { seconds: -3600 }", ""},
	{"google.type.DateTime", `"2025-01-31T00:00:00 Asia/Tokyo"`, `year: 2025 month: 1 day: 31 time_zone { id: "Asia/Tokyo" }`, ""},
	{"google.type.Decimal", `12.50`, `value: "12.50"`, ""},
	{"google.type.Money", `"-12.5 EUR"`, `currency_code: "EUR" units: -12 nanos: -500000000`, ""},
}

var jsonValues = []typedValue{
	{"integer", `1790000000000005001`, "1790000000000005001", ""},
	{"string", `"Köln"`, "Köln", ""},
}

// typedSchema returns a schema with a field for each value of a format.
func typedSchema(format string) (sr.Schema, []typedValue) {
	fields := func(values []typedValue, pattern, separator string) string {
		var all []string
		for i, v := range values {
			all = append(all, fmt.Sprintf(pattern, i+1, v.kind))
		}
		return strings.Join(all, separator)
	}
	switch format {
	case "avro":
		return sr.Schema{Schema: `{"type":"record","name":"All","fields":[` + fields(avroValues, `{"name":"f%d","type":%s}`, ",") + "]}"}, avroValues
	case "json":
		return sr.Schema{Type: sr.TypeJSON, Schema: `{"title":"All","properties":{` + fields(jsonValues, `"f%d":{"type":%q}`, ",") + "}}"}, jsonValues
	}
	text := `syntax = "proto3"; import "confluent/type/decimal.proto";`
	for file := range strings.FieldsSeq("protobuf/any protobuf/duration protobuf/empty protobuf/field_mask protobuf/struct " +
		"protobuf/timestamp protobuf/wrappers type/date type/datetime type/decimal type/money type/timeofday") {
		text += `import "google/` + file + `.proto";`
	}
	text += "message First { int32 id = 15; } message All {" + fields(protobufValues, "%[2]s f%[1]d = %[1]d;", " ") + "}"
	return sr.Schema{Type: sr.TypeProtobuf, Schema: text}, protobufValues
}

func output(t *testing.T, input string, program ...string) string {
	t.Helper()
	var errs strings.Builder
	cmd := exec.CommandContext(compat.WaitContext(t), program[0], program[1:]...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", program, err, out, errs.String())
	}
	return string(out)
}

// checkTypes produces all values twice, with the schema id in the prefix and in a header. The program
// gets the client properties on standard input, prints the fields, and serializes them again.
func checkTypes(t *testing.T, c cluster, expected func(typedValue) string, program ...string) {
	weir, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	file, properties := filepath.Join(t.TempDir(), "client.properties"), ""
	if c.token != "" {
		properties = "schema.registry.ssl.truststore.type=PEM\nschema.registry.ssl.truststore.location=" + c.files.CA +
			"\nbearer.auth.credentials.source=STATIC_TOKEN\nbearer.auth.token=" + c.token
	}
	if err := os.WriteFile(file, []byte(properties), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, format := range formats {
		t.Run(format, func(t *testing.T) {
			topic := compat.CreateTopic(t, c.broker, 1)
			schema, values := typedSchema(format)
			if _, err := c.registryClient(t).CreateSchema(t.Context(), topic+"-value", schema); err != nil {
				t.Fatal(err)
			}
			var members []string
			want := ""
			for i, v := range values {
				members, want = append(members, fmt.Sprintf(`"f%d":%s`, i+1, v.readable)), want+expected(v)+"\n"
			}
			line := "{" + strings.Join(members, ",") + "}\n"
			command := func(name string) []string {
				return []string{weir, name, topic, "-b", c.broker.Addr, "--schema-registry", c.url, "--readable", "--command-config", file}
			}
			for _, location := range []string{"prefix", "header"} {
				produce := append(command("produce"), "--schema-id-in", location)
				if format == "protobuf" {
					produce = append(produce, "--message", "All")
				}
				output(t, line, produce...)
			}
			if got := output(t, properties, append(program, c.broker.Addr, c.url, format, topic)...); got != want+want {
				t.Errorf("the deserializer read\n%swant twice\n%s", got, want)
			}
			if got := output(t, "", command("consume")...); got != strings.Repeat(line, 4) {
				t.Errorf("the topic has\n%swant four times\n%s", got, line)
			}
		})
	}
}

func startOpen(t *testing.T) cluster {
	b := compat.Start(t, "schema.registry.listeners=127.0.0.1:0")
	return cluster{broker: b, url: registryOf(t, b)}
}

func TestTypesInPython(t *testing.T) {
	t.Setenv("PYTHONPATH", packages.Pip(t, packages.ConfluentSchemas))
	t.Setenv("PYTHONUTF8", "1")
	checkTypes(t, startOpen(t), func(v typedValue) string { return v.python }, "python3", filepath.Join("testdata", "read_types.py"))
}

func TestTypesInJava(t *testing.T) {
	classes := os.Getenv("CONFLUENT_CLASSPATH")
	if classes == "" {
		t.Skip("Confluent's serializers are not in Maven Central: set CONFLUENT_CLASSPATH to version 8.1 or later")
	}
	checkTypes(t, startSecured(t), func(v typedValue) string { return cmp.Or(v.java, v.python) },
		"java", "-Dfile.encoding=UTF-8", "-cp", classes, filepath.Join("testdata", "ReadTypes.java"))
}
