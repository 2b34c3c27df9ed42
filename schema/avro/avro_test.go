package avro

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/schema"
)

func mustParse(t testing.TB, text string) *Schema {
	t.Helper()
	s, err := Parse(text, nil)
	if err != nil {
		t.Fatalf("%.200s: %.200s", text, err)
	}
	return s
}

var oldAndNew = schema.Names{Reader: "new", Writer: "old"}

// listOf returns n elements, separated by commas.
func listOf(n int, element func(i int) string) string {
	var out []string
	for i := range n {
		out = append(out, element(i))
	}
	return strings.Join(out, ",")
}

func record(name string, fields ...string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func field(name, kind string) string { return fmt.Sprintf(`{"name":%q,"type":%s}`, name, kind) }

func TestDepth(t *testing.T) {
	nested := func(depth int) string {
		return strings.Repeat(`{"type":"array","items":`, depth) + `"int"` + strings.Repeat("}", depth)
	}
	s := mustParse(t, nested(maxDepth))
	if s.Text() != nested(maxDepth) {
		t.Error("the text changed")
	}
	reasons := mustParse(t, strings.Replace(nested(maxDepth), "int", "string", 1)).ExplainUnreadable(s, oldAndNew)
	if len(reasons) != 1 || !strings.Contains(reasons[0], strings.Repeat("/items", maxDepth)+"'") {
		t.Errorf("got %d reasons", len(reasons))
	}
	const million = 1_000_000
	for _, text := range []string{nested(maxDepth + 1), strings.Repeat("[", million), strings.Repeat(`{"type":`, million)} {
		if _, err := Parse(text, nil); err == nil || !strings.Contains(err.Error(), "deeper than 1000 levels") {
			t.Errorf("got %v", err)
		}
	}
}

// Small schemas can repeat their types so often that there are more reasons, or more pairs of
// types, than any computer can look at.
func TestLimits(t *testing.T) {
	// Each record contains the one before twice, so the last contains the first 2^59 times.
	doubled := func(inner string) string {
		return record("All", field("records", "["+listOf(60, func(i int) string {
			before := inner
			if i > 0 {
				before = fmt.Sprintf(`"R%d"`, i-1)
			}
			return record(fmt.Sprint("R", i), field("a", before), field("b", before))
		})+"]"), field("last", `"R59"`))
	}
	// Two rings of different lengths meet in every combination of their records.
	ring := func(length int) string {
		return record("Ring", field("types", "["+listOf(length, func(i int) string {
			next := `"Ring"`
			if i > 0 {
				next = fmt.Sprintf(`"R%d"`, i-1)
			}
			return record(fmt.Sprint("R", i), field("next", next))
		})+"]"), field("next", fmt.Sprintf(`"R%d"`, length-1)))
	}
	branches := func(kind string) string {
		return "[" + listOf(5000, func(i int) string {
			return record(fmt.Sprint("R", i), field("v", kind))
		}) + "]"
	}
	enums := func(letter string) string {
		return "[" + listOf(1000, func(i int) string {
			return fmt.Sprintf(`{"type":"enum","name":"E%d","symbols":[%s]}`, i, listOf(100, func(i int) string {
				return fmt.Sprintf(`"%s%d"`, letter, i)
			}))
		}) + "]"
	}
	for name, c := range map[string]struct {
		old, latest string
		reasons     int
		first       string
	}{
		"records in records": {doubled(`"int"`), doubled(`"string"`), maxReasons, "MISSING_UNION_BRANCH"},
		"rings":              {ring(2999), ring(3001), 1, "too many combinations"},
		"large unions":       {branches(`"int"`), branches(`"string"`), 1, "too many combinations"},
		"unions of enums":    {enums("a"), enums("b"), 1000, "MISSING_UNION_BRANCH"},
	} {
		t.Run(name, func(t *testing.T) {
			reasons := mustParse(t, c.latest).ExplainUnreadable(mustParse(t, c.old), oldAndNew)
			if len(reasons) != c.reasons || !strings.Contains(reasons[0], c.first) {
				t.Errorf("got %d reasons, the first is %.200q", len(reasons), reasons)
			}
		})
	}
}

// A large schema must not cost more for each byte than a small one.
func TestCostOfLargeSchemas(t *testing.T) {
	member := func(i int) string { return fmt.Sprintf(`"x%d":%d`, i, i) }
	const many = 10_000
	defaults := fmt.Sprintf(`{"type":%s,"name":"f","default":{%s}}`,
		record("In", listOf(many, func(i int) string { return field(fmt.Sprint("x", i), `"int"`) })), listOf(many, member))
	for name, text := range map[string]string{
		"properties": `{"type":"string",` + listOf(many, member) + "}",
		"fields":     record("R", listOf(many, func(i int) string { return field(fmt.Sprint("f", i), `["null","R"]`) })),
		"default":    record("R", defaults),
		"comments":   strings.Repeat("//\n", many) + `"string"` + strings.Repeat("\n", many),
		"escapes":    `{"type":"string","x":"` + strings.Repeat(`\u00e9\n`, many) + `"}`,
		"aliases":    `{"type":"fixed","size":1,"name":"F","aliases":[` + listOf(many, func(i int) string { return fmt.Sprintf(`"a%d"`, i) }) + "]}",
	} {
		t.Run(name, func(t *testing.T) {
			s := mustParse(t, text)
			if _, err := s.Normalized(); err != nil {
				t.Fatal(err)
			}
			if reasons := s.ExplainUnreadable(mustParse(t, text), oldAndNew); len(reasons) > 0 {
				t.Errorf("got %.200q", reasons)
			}
			cost := testing.AllocsPerRun(1, func() { mustParse(t, text) })
			if cost > 20*many {
				t.Errorf("it took %.0f allocations", cost)
			}
		})
	}
}

// A text that the registry has stored must stay as it is when it is stored again.
func FuzzParse(f *testing.F) {
	steps := regexp.MustCompile(`(?s)\n(?:store|compare)\n(.+?)\n----\n`)
	for _, path := range []string{"testdata/texts", "testdata/pairs"} {
		script, err := os.ReadFile(path)
		if err != nil {
			f.Fatal(err)
		}
		for _, step := range steps.FindAllSubmatch(script, -1) {
			old, latest, _ := strings.Cut(string(step[1]), "\n")
			f.Add(old, latest)
		}
	}
	f.Fuzz(checkStored)
}

// TestRandomSchemas is FuzzParse for schemas that no change of single bytes finds.
func TestRandomSchemas(t *testing.T) {
	for seed := range testseed.Range(t, 2000) {
		g := &generator{Rand: rand.New(rand.NewPCG(1, seed))}
		old := g.newNamed(5)
		g.defined = nil
		checkStored(t, old, g.newNamed(5))
	}
}

func checkStored(t *testing.T, old, latest string) {
	a, err := Parse(old, nil)
	if err != nil {
		return
	}
	again, err := Parse(a.Text(), nil)
	if err != nil {
		t.Fatalf("%q was stored as %q: %v", old, a.Text(), err)
	}
	if again.Text() != a.Text() {
		t.Fatalf("%q was stored as %q, then as %q", old, a.Text(), again.Text())
	}
	if normalized, err := a.Normalized(); err == nil {
		again, err := Parse(normalized, nil)
		if err != nil {
			t.Fatalf("%q was normalized to %q: %v", old, normalized, err)
		}
		if again.Text() != normalized {
			t.Fatalf("%q was normalized to %q, and that was stored as %q", old, normalized, again.Text())
		}
	}
	if b, err := Parse(latest, nil); err == nil {
		a.ExplainUnreadable(b, oldAndNew)
		b.ExplainUnreadable(a, oldAndNew)
	}
}
