package jsonschema

import (
	"fmt"
	"strings"
	"testing"

	"weir/schema"
)

func mustParse(t testing.TB, text string) *Schema {
	t.Helper()
	s, err := Format{}.Parse(text, nil)
	if err != nil {
		t.Fatalf("%.200s: %.200s", text, err)
	}
	return s.(*Schema)
}

var oldAndNew = schema.Names{Reader: "new", Writer: "old"}

// listOf returns n elements, separated by commas.
func listOf(n int, element func(i int) string) string {
	out := make([]string, n)
	for i := range out {
		out[i] = element(i)
	}
	return strings.Join(out, ",")
}

func TestDepth(t *testing.T) {
	nested := func(depth int, inner string) string {
		return strings.Repeat(`{"items":`, depth) + inner + strings.Repeat("}", depth)
	}
	old := mustParse(t, nested(maxDepth-1, `{"type":"string"}`))
	latest := mustParse(t, nested(maxDepth-1, `{"type":"integer"}`))
	reasons := latest.ExplainUnreadable(old, oldAndNew)
	if len(reasons) != 1 || !strings.Contains(reasons[0], strings.Repeat("/items", maxDepth-1)+"'") {
		t.Errorf("got %d reasons", len(reasons))
	}
	const million = 1_000_000
	for _, text := range []string{nested(maxDepth, "{}"), strings.Repeat("[", million), strings.Repeat(`{"not":`, million)} {
		if _, err := (Format{}).Parse(text, nil); err == nil || !strings.Contains(err.Error(), "deeper than 1000 levels") {
			t.Errorf("got %.200v", err)
		}
	}
}

// Small schemas can refer to their own parts so often that there are more reasons, or more pairs of
// parts, than any computer can look at.
func TestLimits(t *testing.T) {
	definitions := func(root string, n int, definition func(i int) string) string {
		return `{"$ref":"#/definitions/` + root + `","definitions":{` + listOf(n, func(i int) string {
			return fmt.Sprintf(`"d%d":%s`, i, definition(i))
		}) + "}}"
	}
	// Each definition contains the one before twice, so the last contains the first 2^59 times.
	doubled := func(kind string) string {
		return definitions("d59", 60, func(i int) string {
			if i == 0 {
				return fmt.Sprintf(`{"type":%q}`, kind)
			}
			return fmt.Sprintf(`{"properties":{"a":{"$ref":"#/definitions/d%d"},"b":{"$ref":"#/definitions/d%d"}}}`, i-1, i-1)
		})
	}
	// Each definition refers to all others.
	woven := func(kind string) string {
		return definitions("d0", 30, func(int) string {
			return `{"properties":{"leaf":{"type":"` + kind + `"},` + listOf(30, func(i int) string {
				return fmt.Sprintf(`"p%d":{"$ref":"#/definitions/d%d"}`, i, i)
			}) + "}}"
		})
	}
	// Two rings of different lengths meet in every combination of their parts.
	ring := func(n int, kind string) string {
		return definitions("d0", n, func(i int) string {
			return fmt.Sprintf(`{"properties":{"leaf":{"type":%q},"next":{"$ref":"#/definitions/d%d"}}}`, kind, (i+1)%n)
		})
	}
	choice := func(kind string) string {
		return `{"oneOf":[` + listOf(3000, func(i int) string {
			return fmt.Sprintf(`{"properties":{"p%d":{"type":%q}}}`, i, kind)
		}) + "]}"
	}
	for name, c := range map[string]struct {
		old, latest string
		reasons     int
		first       string
	}{
		"repeated, the same":  {doubled("string"), doubled("string"), 0, ""},
		"repeated":            {doubled("string"), doubled("integer"), 1, "TYPE_CHANGED"},
		"woven, the same":     {woven("string"), woven("string"), 0, ""},
		"woven":               {woven("string"), woven("integer"), 30, "TYPE_CHANGED"},
		"rings":               {ring(1999, "string"), ring(2001, "string"), 0, ""},
		"itself":              {`{"anyOf":[{"$ref":"#"},{"$ref":"#"}]}`, `{"anyOf":[{"$ref":"#"},{"type":"string"}]}`, 0, ""},
		"choices, the same":   {choice("string"), choice("string"), 0, ""},
		"too many choices":    {choice("string"), choice("integer"), 1, "too many combinations"},
		"one choice of seven": {`{"type":"string"}`, `{"oneOf":[` + strings.Repeat(`{"type":"null"},`, 6) + `{"type":"string"}]}`, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			reasons := mustParse(t, c.latest).ExplainUnreadable(mustParse(t, c.old), oldAndNew)
			if len(reasons) != c.reasons || len(reasons) > 0 && !strings.Contains(reasons[0], c.first) {
				t.Errorf("got %d reasons, the first is %.200q", len(reasons), reasons)
			}
		})
	}
}

// A large schema must not cost more for each byte than a small one.
func TestCostOfLargeSchemas(t *testing.T) {
	const many = 5_000
	properties := func(kind string) string {
		return `{"properties":{` + listOf(many, func(i int) string { return fmt.Sprintf(`"p%d":%s`, i, kind) }) + "}"
	}
	for name, text := range map[string]string{
		"properties":  properties(`{"type":"string"}`) + "}",
		"references":  properties(`{"$ref":"#/definitions/x"}`) + `,"definitions":{"x":{"type":"string"}}}`,
		"unknown":     `{"x":[` + listOf(many, func(i int) string { return fmt.Sprintf(`{"a":%d}`, i) }) + "]}",
		"enum":        `{"enum":[` + listOf(many, func(i int) string { return fmt.Sprint(i) }) + "]}",
		"required":    `{"required":[` + listOf(many, func(i int) string { return fmt.Sprintf(`"p%d"`, i) }) + "]}",
		"tuple":       `{"items":[` + listOf(many, func(int) string { return `{"type":"null"}` }) + "]}",
		"definitions": `{"definitions":{` + listOf(many, func(i int) string { return fmt.Sprintf(`"d%d":{"$ref":"#/definitions/d%d"}`, i, i+1) }) + `},"$ref":"#/definitions/d1"` + "}",
	} {
		t.Run(name, func(t *testing.T) {
			if name == "definitions" {
				text = strings.Replace(text, fmt.Sprintf("/d%d\"", many), "/d0\"", 1)
			}
			s := mustParse(t, text)
			if _, err := s.Normalized(); err != nil {
				t.Fatal(err)
			}
			if reasons := s.ExplainUnreadable(mustParse(t, text), oldAndNew); len(reasons) > 0 {
				t.Errorf("got %.200q", reasons)
			}
			cost := testing.AllocsPerRun(1, func() { mustParse(t, text) })
			if cost > 60*many {
				t.Errorf("it took %.0f allocations", cost)
			}
		})
	}
}

// A text that the registry has stored must mean the same when it is read again.
func FuzzParse(f *testing.F) {
	for _, text := range []string{
		`{"type":"object","properties":{"a":{"type":["string","null"]}},"required":["a"],"additionalProperties":false}`,
		`{"$ref":"#/definitions/a","definitions":{"a":{"oneOf":[{"$ref":"#"},{"type":"integer","maximum":1.50e3}]}}}`,
		`{"$schema":"https://json-schema.org/draft/2020-12/schema","prefixItems":[{"enum":[1,{"b":1,"a":2}]}],"items":false}`,
		`{"patternProperties":{"^[a-z]{2,3}$":{"not":{"const":null}}},"dependencies":{"a":["b"],"c":{}}}`,
		`{"$id":"a/b.json","items":{"$ref":"../c.json#/x"},"pattern":"(?<n>\\d)\\k<n>"}`,
		`true`, `{"type":"array","items":[{"type":"string"}],"additionalItems":{"minLength":2}}`,
	} {
		f.Add(text, text)
	}
	imports := []schema.Import{{Name: "c.json", Text: `{"x":{"type":"string"}}`}}
	f.Fuzz(func(t *testing.T, old, latest string) {
		a, err := Format{}.Parse(old, imports)
		if err != nil {
			return
		}
		normalized, err := a.Normalized()
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{a.Text(), normalized} {
			again, err := Format{}.Parse(text, imports)
			if err != nil {
				t.Fatalf("%q was stored as %q: %v", old, text, err)
			}
			if again.Text() != text {
				t.Fatalf("%q was stored as %q, then as %q", old, text, again.Text())
			}
			if twice, err := again.Normalized(); err != nil || twice != normalized {
				t.Fatalf("%q was normalized to %q, then to %q: %v", old, normalized, twice, err)
			}
		}
		if b, err := (Format{}).Parse(latest, imports); err == nil {
			a.ExplainUnreadable(b, oldAndNew)
			b.ExplainUnreadable(a, oldAndNew)
		}
	})
}
