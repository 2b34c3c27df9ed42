package protobuf

import (
	"encoding/base64"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

func mustRender(t *testing.T, text, format string) string {
	t.Helper()
	rendered, err := parse(t, text).Render(format)
	if err != nil {
		t.Fatal(err)
	}
	return rendered
}

func mustNormalize(t *testing.T, text string) string {
	t.Helper()
	normalized, err := parse(t, text).Normalized()
	if err != nil {
		t.Fatal(err)
	}
	return normalized
}

func TestValidationRulesSurviveDescriptors(t *testing.T) {
	const text = `syntax = "proto3"; import "confluent/meta.proto";
		option (confluent.file_meta) = {rules: {expr: "file"}};
		message Rule {
			option (confluent.message_meta) = {rules {name: "a"} rules {name: "b"}};
			int32 count = 1 [(confluent.field_meta).tags = "PII", (confluent.field_meta).rules = {expr: "this != 'x'"},
				(confluent.field_meta).rules = {sql: "count > 0", expr: "this > 0", doc: "d", name: "positive"}];
		}
		enum E {
			option (confluent.enum_meta) = {rules: [{expr: "enum"}]};
			A = 0 [(confluent.enum_value_meta) = {doc: "d", rules: [{expr: "value"}]}];
		}`
	want := mustNormalize(t, text)
	if n := strings.Count(want, "expr: "); n != 5 {
		t.Errorf("got %d expressions, want 5 in\n%s", n, want)
	}
	for _, source := range []string{text, want} {
		if got := mustNormalize(t, mustRender(t, source, "serialized")); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// TestMetaInSeveralParts uses the field numbers of confluent/meta.proto, in both directions.
func TestMetaInSeveralParts(t *testing.T) {
	const tags, rule, emptyRule = "\x1a\x03PII", "\x22\x0c\x0a\x01n\x12\x01d\x1a\x01e\x22\x01s", "\x22\x02\x0a\x00"
	const text = `option (confluent.file_meta) = {tags: ["PII"], rules: [{name: "n", doc: "d", expr: "e", sql: "s"}]};`
	d := decodeDescriptor(mustRender(t, strings.Replace(text, "}]", `}, {name: ""}]`, 1), "serialized"))
	options := d.GetOptions().ProtoReflect()
	if got := lastString(readStrings(options.GetUnknown())[metaNumber]); got != rule+tags {
		t.Errorf("got %q, want %q", got, rule+tags)
	}
	options.SetUnknown(appendString(appendString(nil, metaNumber, tags), metaNumber, rule+emptyRule))
	data, err := proto.Marshal(d)
	if err != nil {
		t.Fatal(err)
	}
	descriptor := base64.StdEncoding.EncodeToString(data)
	if got, want := parse(t, descriptor).Text(), parse(t, text).Text(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got, want := (Format{}).LegacyText(descriptor), "\noption (confluent.file_meta) = {\n};\n"; got != want {
		t.Errorf("legacy text: got %q, want %q", got, want)
	}
}
