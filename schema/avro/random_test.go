package avro

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
)

// generator writes random schemas with few names, so that two of them have much in common.
type generator struct {
	*rand.Rand
	defined []string
}

func (g *generator) pick(words string) string {
	all := strings.Fields(words)
	return all[g.IntN(len(all))]
}

// maybe returns s in one of n cases.
func (g *generator) maybe(n int, s string) string {
	if g.IntN(n) > 0 {
		return ""
	}
	return s
}

// newType returns a type that contains types of a smaller depth.
func (g *generator) newType(depth int) string {
	switch n := g.IntN(12); {
	case depth > 0 && n < 5:
		return g.newNamed(depth)
	case depth > 0 && n == 5:
		return fmt.Sprintf(`{"type":"array","items":%s%s}`, g.newType(depth-1), g.maybe(4, `,"z":{"b":1,"a":2.0},"y":null`))
	case depth > 0 && n == 6:
		return fmt.Sprintf(`{"type":"map","values":%s}`, g.newType(depth-1))
	case depth > 0 && n < 9:
		branches := []string{`"null"`}
		for range g.IntN(3) {
			branch := g.newType(depth - 1)
			if !slices.Contains(branches, branch) && branch[0] != '[' {
				branches = append(branches, branch)
			}
		}
		return "[" + strings.Join(branches, ",") + "]"
	case n < 11 && len(g.defined) > 0:
		return fmt.Sprintf("%q", g.defined[g.IntN(len(g.defined))])
	}
	return fmt.Sprintf("%q", g.pick("boolean int long float double bytes string"))
}

// newNamed returns a definition, or a type that is defined already.
func (g *generator) newNamed(depth int) string {
	name := g.pick("R S n.R n.S n.T m.R")
	if slices.Contains(g.defined, name) {
		return fmt.Sprintf("%q", name)
	}
	g.defined = append(g.defined, name)
	aliases := g.maybe(4, fmt.Sprintf(`,"aliases":[%q]`, g.pick("R S T n.R n.T m.R")))
	aliases += g.maybe(5, `,"doc":""`)
	switch g.IntN(5) {
	case 0:
		return fmt.Sprintf(`{"type":"fixed","name":%q,"size":%d%s}`, name, 1+g.IntN(2), aliases)
	case 1:
		symbols := g.pick(`"A" "A","B" "B","A" "A","C","B"`)
		return fmt.Sprintf(`{"type":"enum","name":%q,"symbols":[%s]%s%s}`, name, symbols, aliases, g.maybe(3, `,"default":"A"`))
	}
	var fields []string
	for _, field := range strings.Fields("a b c d") {
		if g.IntN(2) > 0 {
			continue
		}
		aliases := g.maybe(5, fmt.Sprintf(`,"aliases":["%s"]`, g.pick("a b c d")))
		fields = append(fields, fmt.Sprintf(`{"name":%q,%s%s}`, field, g.newContent(depth), aliases))
	}
	return fmt.Sprintf(`{"name":%q%s,"fields":[%s],"type":"record"}`, name, aliases, strings.Join(fields, ","))
}

// newContent returns the type of a field, and sometimes a default that fits it.
func (g *generator) newContent(depth int) string {
	switch g.IntN(8) {
	case 0:
		return `"type":"long","default":1`
	case 1:
		return `"default":{"b":1,"a":2.5},"type":{"type":"map","values":"float"}`
	case 2:
		return `"type":["null",{"type":"array","items":` + g.newType(depth-1) + `}],"default":null`
	}
	return `"type":` + g.newType(depth-1)
}

// TestRandomAsConfluent asks Confluent's registry about random schemas. Some of them are invalid.
func TestRandomAsConfluent(t *testing.T) {
	if *registryURL == "" {
		t.Skip("it needs -registry")
	}
	c := newConfluent(t)
	seed := testseed.Get(t)
	compared := 0
	for i := range uint64(*randomPairs) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, i))}
		texts := []string{g.newNamed(4)}
		g.defined = nil
		texts = append(texts, g.newNamed(4))
		valid := 0
		for _, text := range texts {
			stored, normalized, _ := weir{}.store(text, nil)
			theirStored, theirNormalized, _ := c.store(text, nil)
			if stored != theirStored || normalized != theirNormalized {
				t.Errorf("seed %d, %d\n%s\nConfluent: %s\n%s\nWeir: %s\n%s",
					seed, i, text, theirStored, theirNormalized, stored, normalized)
			}
			if !strings.HasPrefix(stored, "refused: ") {
				valid++
			}
		}
		if valid < len(texts) {
			continue
		}
		compared++
		if ours, theirs := explainBoth(weir{}, texts), explainBoth(c, texts); ours != theirs {
			t.Errorf("seed %d, %d\n%s\nConfluent:\n%sWeir:\n%s", seed, i, strings.Join(texts, "\n"), theirs, ours)
		}
	}
	t.Logf("%d pairs of %d were valid", compared, *randomPairs)
}

// explainBoth returns what one side says about a pair of schemas.
func explainBoth(side answerer, texts []string) string {
	backward, forward := side.compare(texts[0], texts[1])
	return describe("new reads old", backward) + describe("old reads new", forward)
}
