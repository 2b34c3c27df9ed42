package protobuf

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"weir/schema"
)

func parse(t *testing.T, text string) schema.Schema {
	t.Helper()
	s, err := Format{}.Parse(text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// TestStoredTextIsStable stores what the registry returns once more, in all forms. Clients that
// register a schema from one registry in another must get the same schema.
func TestStoredTextIsStable(t *testing.T) {
	const text = `syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
		message Order { oneof price { int64 cents = 2; string text = 3; } map<string, Line> lines = 1; optional bool paid = 4;
		google.protobuf.Timestamp at = 5 [deprecated = true, json_name = "when"]; enum State { reserved 5 to max; NEW = 0; }
		message Line { repeated State states = 1 [packed = false]; } reserved 9, 11 to 12; reserved "old"; }`
	s := parse(t, text)
	if again := parse(t, s.Text()); again.Text() != s.Text() {
		t.Errorf("the text of a schema is\n%s\nand then\n%s", s.Text(), again.Text())
	}
	normalized, err := s.Normalized()
	if err != nil {
		t.Fatal(err)
	}
	for _, form := range []string{"", "serialized", "ignore_extensions"} {
		rendered, err := s.Render(form)
		if err != nil {
			t.Fatal(err)
		}
		again, err := parse(t, rendered).Normalized()
		if err != nil {
			t.Fatal(err)
		}
		if again != normalized {
			t.Errorf("form %q: got\n%s\nwant\n%s", form, again, normalized)
		}
	}
}

// TestCostGrowsWithText parses, prints and compares schemas in which every part could be compared
// with every other part, or be written once for every other part.
func TestCostGrowsWithText(t *testing.T) {
	repeat := func(n int, format string) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, format, i+1)
		}
		return b.String()
	}
	const n = 5000
	nested := strings.Repeat("message M {", maxDepth-2)
	for name, text := range map[string]string{
		"fields":   "message M { " + repeat(n, "M f%[1]d = %[1]d; ") + "}",
		"oneofs":   "message M { " + repeat(n, "int32 f%[1]d = %[1]d; oneof o%[1]d { M g%[1]d = 1%[1]d; } ") + "}",
		"messages": repeat(n, "message M%d { M1 m = 1; } "),
		"depth":    nested + repeat(n, "M f%[1]d = %[1]d; ") + strings.Repeat("}", maxDepth-2),
		"options":  "message O { repeated int32 a = 1; } extend O { O o = 1; } " + repeat(n, "option (o).a = %d; "),
		"values":   "option (o) = { " + repeat(n, "a: %d ") + "};",
		"names":    "message M { message " + strings.Repeat("N", maxName-10) + " { " + repeat(n, "M f%[1]d = %[1]d; ") + "}}",
		"package":  "package " + strings.Repeat("a.", maxDepth-2) + "a; message M { " + repeat(n, "M f%[1]d = %[1]d; ") + "}",
	} {
		s := parse(t, `syntax = "proto3"; `+text)
		other := parse(t, `syntax = "proto3"; `+strings.ReplaceAll(text, "int32", "string"))
		normalized, err := s.Normalized()
		if err != nil {
			t.Fatal(err)
		}
		if limit := 100 * len(text); len(normalized) > limit {
			t.Errorf("%s: the normal form has %d bytes, want at most %d", name, len(normalized), limit)
		}
		s.ExplainUnreadable(other, schema.Names{Reader: "new", Writer: "old"})
	}
}

// TestCostOfReferences compares a message of another file that many fields have, and that has many
// messages inside it.
func TestCostOfReferences(t *testing.T) {
	const n = 1000
	var fields, messages strings.Builder
	for i := range n {
		fmt.Fprintf(&fields, "r.R f%d = %d; ", i, i+1)
		fmt.Fprintf(&messages, "message M%d { R r = 1; M%d m = 2; %%[1]s a = 3; } ", i, (i+1)%n)
	}
	parseWith := func(kind string) schema.Schema {
		imported := `syntax = "proto3"; package r; message R { ` + fmt.Sprintf(messages.String(), kind) + "}"
		s, err := Format{}.Parse(`syntax = "proto3"; message M { `+fields.String()+"}",
			[]schema.Import{{Name: "r.proto", Text: imported}})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	names := schema.Names{Reader: "new", Writer: "old"}
	if reasons := parseWith("int32").ExplainUnreadable(parseWith("string"), names); len(reasons) != maxReasons {
		t.Errorf("got %d reasons, want %d", len(reasons), maxReasons)
	}
}

func TestLimits(t *testing.T) {
	for text, want := range map[string]string{
		strings.Repeat("message M {", maxDepth+1):                                            "more than 100 levels",
		strings.Repeat("message M {", 1_000_000):                                             "more than 100 levels",
		"option x = " + strings.Repeat("[", 1_000_000):                                       "more than 100 levels",
		"option x = " + strings.Repeat("{a:", 1_000_000):                                     "more than 100 levels",
		"package " + strings.Repeat("a.", maxDepth) + "a;":                                   "more than 100 levels",
		"message " + strings.Repeat("M", maxName) + " {}":                                    "a full name has more than 1000 bytes",
		"package " + strings.Repeat("p", 600) + "; enum " + strings.Repeat("E", 600) + " {}": "a full name has more than 1000 bytes",
		"message M {} message M {} message N {}":                                             "M (:1:14) is already defined at :1:1",
		"message M { extensions " + strings.Repeat("1, ", maxShared) + "1 [x = 1]; }":        "more than 100 ranges",
		"message M {} " + strings.Repeat("/", 1_000_001):                                     "",
	} {
		_, err := Format{}.Parse(text, nil)
		if err == nil && want != "" || err != nil && !strings.Contains(err.Error(), want) || err != nil && want == "" {
			t.Errorf("%.30s: got %v, want %q", text, err, want)
		}
	}
}

// TestDescriptorWithStrangeNames registers a descriptor whose names would be other declarations in
// the text of the schema.
func TestDescriptorWithStrangeNames(t *testing.T) {
	for _, name := range []string{"M {} message N", "", "M\n", "é", "1 2"} {
		text, err := serialize(&file{messages: []*message{{name: name}}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if s, err := (Format{}).Parse(text, nil); err == nil && strings.Contains(s.Text(), "message N") {
			t.Errorf("%q: got %s", name, s.Text())
		}
	}
	if _, err := (Format{}).Parse(base64.StdEncoding.EncodeToString([]byte("hello")), nil); err == nil {
		t.Error("a text that is no descriptor was accepted")
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{
		`syntax = "proto3"; package a.b; import "x.proto"; message M { map<string, M> m = 1 [json_name = "a"]; }`,
		`message M { optional group G = 1 { required M m = 1 [default = "a\n"]; } extensions 5 to max [(x).y = {a: [1]}]; }`,
		`enum E { option (x) = "a" 'b'; reserved 5, "x"; A = -0x1; } service S { rpc A (stream E) returns (E) { } }`,
		`CgdkZWZhdWx0IgMKAUFiBnByb3RvMw==`,
		`0A00`, // a descriptor without any field that the package knows
	} {
		f.Add(text, text)
	}
	f.Fuzz(func(t *testing.T, text, other string) {
		s, err := Format{}.Parse(text, nil)
		if err != nil {
			return
		}
		again, err := Format{}.Parse(s.Text(), nil)
		if err != nil {
			t.Fatalf("the stored text cannot be parsed: %v\n%s", err, s.Text())
		}
		if again.Text() != s.Text() {
			t.Fatalf("the text of a schema is\n%s\nand then\n%s", s.Text(), again.Text())
		}
		names := schema.Names{Reader: "new", Writer: "old"}
		for _, form := range []string{"serialized", "ignore_extensions"} {
			if _, err := s.Render(form); err != nil {
				t.Fatal(form, err)
			}
		}
		if _, err := s.Normalized(); err != nil {
			t.Fatal(err)
		}
		if o, err := (Format{}).Parse(other, nil); err == nil {
			s.ExplainUnreadable(o, names)
		}
	})
}

// TestOneofFieldBecomesRequired checks a move that Confluent's registry accepts after 8.3.1, although
// old records can lack the field.
func TestOneofFieldBecomesRequired(t *testing.T) {
	reader := parse(t, `message M { required int32 a = 1; }`)
	reasons := reader.ExplainUnreadable(parse(t, `message M { oneof o { int32 a = 1; } }`), schema.Names{})
	if len(reasons) != 1 || !strings.Contains(reasons[0], "REQUIRED_FIELD_ADDED") {
		t.Errorf("got %q", reasons)
	}
}
