package jsonschema

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
)

// generator writes random schemas. Two generators with the same numbers write the same schema,
// except for a few changes.
type generator struct {
	numbers *rand.Rand
	changes *rand.Rand // or nil
	draft   string     // the URL of the draft, or "" for the default
}

// IntN returns a random number below n.
func (g *generator) IntN(n int) int {
	number := g.numbers.IntN(n)
	if g.changes != nil && g.changes.IntN(25) == 0 {
		return g.changes.IntN(n)
	}
	return number
}

// drafts has the drafts of the generated schemas in turn.
var drafts = []string{
	"", "https://json-schema.org/draft/2020-12/schema", "", "http://json-schema.org/draft-04/schema#",
	"", "https://json-schema.org/draft/2019-09/schema", "http://json-schema.org/draft-06/schema#",
}

func (g *generator) isNew() bool { return strings.Contains(g.draft, "/20") }

func (g *generator) pick(words string) string {
	all := strings.Fields(words)
	return all[g.IntN(len(all))]
}

// members returns an object with some of several members.
func (g *generator) members(chance int, members ...func() string) string {
	var out []string
	for _, member := range members {
		if g.IntN(chance) == 0 {
			out = append(out, member())
		}
	}
	return "{" + strings.Join(out, ",") + "}"
}

// member returns a function that writes a member with one of several values.
func (g *generator) member(name, values string) func() string {
	return func() string { return fmt.Sprintf(`"%s":%s`, name, g.pick(values)) }
}

// inner returns a function that writes a member that is a schema.
func (g *generator) inner(name string, depth int) func() string {
	return func() string { return fmt.Sprintf(`"%s":%s`, name, g.newSchema(depth-1)) }
}

// named returns a function that writes a member that is an object of schemas.
func (g *generator) named(member, names string, depth int) func() string {
	return func() string {
		var inner []func() string
		for _, name := range strings.Fields(names) {
			inner = append(inner, g.inner(name, depth))
		}
		return fmt.Sprintf(`"%s":%s`, member, g.members(2, inner...))
	}
}

// several returns a list of schemas.
func (g *generator) several(depth int) string {
	var out []string
	for range 1 + g.IntN(3) {
		out = append(out, g.newSchema(depth-1))
	}
	return "[" + strings.Join(out, ",") + "]"
}

// newSchema returns a schema that contains schemas of a smaller depth.
func (g *generator) newSchema(depth int) string {
	// The schema has numbers of its own, so that a change in it does not change all that follows.
	outer := g.numbers
	g.numbers = rand.New(rand.NewPCG(outer.Uint64(), 0))
	defer func() { g.numbers = outer }()
	n := g.IntN(20)
	if depth <= 0 && n > 8 {
		n = g.IntN(9)
	}
	switch {
	case n < 4:
		return fmt.Sprintf(`{"type":"%s"}`, g.pick("string integer number boolean null"))
	case n == 4:
		return g.pick(`{"format":"date"} {"if":{"type":"null"}} {"contains":{}} {"type":"array","contains":{}} {} true false {"enum":["a","b"]} {"enum":["b"]} {"const":"a"} {"enum":["a","c",1]} {"type":["string","null"]}`)
	case n == 5:
		return g.pick(`{"$ref":"#/definitions/x"} {"$ref":"#/definitions/y"}`)
	case n == 6:
		return g.members(2, g.member("type", `"string" "string" ["string","null"]`), g.member("maxLength", "1 2"),
			g.member("minLength", "0 1"), g.member("pattern", `"a" "b"`), g.member("default", `"a"`))
	case n == 7:
		return g.members(2, g.member("type", `"number" "integer" ["integer","string"]`), g.member("maximum", "1 2.5"),
			g.member("minimum", "0 1"), g.member("multipleOf", "2 3 4"), g.member("exclusiveMinimum", "1 2"))
	case n == 8:
		return g.members(2, g.member("type", `"string" "number"`), g.member("enum", `["a","b"] ["a"]`), g.member("title", `"a"`))
	case n < 11:
		return fmt.Sprintf(`{"%s":%s}`, g.pick("oneOf anyOf allOf"), g.several(depth))
	case n == 11:
		return fmt.Sprintf(`{"not":%s}`, g.newSchema(depth-1))
	case n < 14:
		return g.newList(depth)
	}
	return g.newObject(depth)
}

func (g *generator) newList(depth int) string {
	tuple, rest := "items", "additionalItems"
	if g.isNew() {
		tuple, rest = "prefixItems", "items"
	}
	return g.members(2, g.member("type", `"array"`), g.member("type", `"array"`), g.member("maxItems", "1 2"),
		g.member("uniqueItems", "true false"), g.inner(rest, depth), func() string {
			return fmt.Sprintf(`"%s":%s`, tuple, g.several(depth))
		})
}

func (g *generator) newObject(depth int) string {
	needed := func() string { return `"dependencies":{"a":` + g.pick(`["b"] ["b","c"] {"minProperties":1}`) + `}` }
	if g.isNew() {
		needed = g.member("dependentRequired", `{"a":["b"]} {"a":["b","c"]}`)
	}
	names := "a b c id name"
	if g.IntN(6) == 0 {
		names = "id name customerId orderId total amount currency city street a1 b2 c3 Aa BB é 😀 created state items x y z"
		depth = 1
	}
	properties := g.members(1, g.named("properties", names, depth))
	rest := g.members(3, g.member("type", `"object"`), g.member("type", `"object"`),
		g.member("required", `["a"] ["b","a"] ["c","id"]`), g.member("additionalProperties", "false true"),
		g.inner("additionalProperties", 1), g.named("patternProperties", "a d", depth), needed,
		g.member("minProperties", "1 2"), g.member("default", "{}"), func() string {
			return fmt.Sprintf(`"%s":%s`, g.pick("oneOf anyOf allOf"), g.several(depth))
		}, g.member("title", `"x"`))
	return joinObjects(properties, rest)
}

// joinObjects returns an object with the members of two.
func joinObjects(a, b string) string {
	if a == "{}" || b == "{}" {
		return a[:len(a)-1] + b[1:]
	}
	return a[:len(a)-1] + "," + b[1:]
}

// newText returns a whole schema.
func (g *generator) newText() string {
	text := g.newObject(3)
	if g.IntN(3) == 0 {
		text = g.newSchema(2)
	}
	rest := fmt.Sprintf(`{"definitions":{"x":%s,"y":%s}}`, g.newSchema(1), g.newSchema(1))
	if g.draft != "" {
		rest = joinObjects(fmt.Sprintf(`{"$schema":%q}`, g.draft), rest)
	}
	if text[0] != '{' {
		return text
	}
	return joinObjects(text, rest)
}

// TestRandomAsConfluent asks Confluent's registry about random schemas. Some of them are invalid.
func TestRandomAsConfluent(t *testing.T) {
	if *registryURL == "" {
		t.Skip("it needs -registry")
	}
	c := newConfluent(t)
	seed := testseed.Get(t)
	for i := range uint64(*randomPairs) {
		texts := make([]string, 2)
		for j := range texts {
			g := &generator{numbers: rand.New(rand.NewPCG(seed, i)), draft: drafts[i%uint64(len(drafts))]}
			if j > 0 {
				g.changes = rand.New(rand.NewPCG(i, seed))
			}
			texts[j] = g.newText()
		}
		ours := explainBoth(weir{}, texts)
		theirs := explainBoth(c, texts)
		hasFailed := strings.Contains(theirs, "Internal Server Error")
		isRefused := strings.Contains(theirs, "Invalid JSON") && strings.Contains(ours, "Invalid JSON")
		if ours != theirs && !hasFailed && !isRefused {
			t.Errorf("seed %d, %d\n%s\nConfluent:\n%sWeir:\n%s", seed, i, strings.Join(texts, "\n"), theirs, ours)
		}
	}
}

// explainBoth returns what one side says about a pair of schemas.
func explainBoth(side answerer, texts []string) string {
	backward, forward := side.compare(texts[0], texts[1], nil)
	return describe("new reads old", backward) + describe("old reads new", forward)
}
