package mask

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
)

// appendValue appends a random value. A percent sign stands for a value without fields or elements.
func appendValue(g *rand.Rand, out []byte, depth int) []byte {
	space := []string{"", "", "", " ", "\n\t"}[g.IntN(5)]
	switch n := g.IntN(4); {
	case depth == 0 || n == 0:
		return append(append(out, space...), '%')
	case n == 1:
		out = append(out, '[')
		for i := range g.IntN(4) {
			if i > 0 {
				out = append(out, ',')
			}
			out = appendValue(g, out, depth-1)
		}
		return append(append(out, space...), ']')
	}
	out = append(out, '{')
	for i := range g.IntN(5) {
		if i > 0 {
			out = append(out, ',')
		}
		names := []string{`"a"`, `"b"`, `"c"`, `"long name of a field"`, `"\u0061"`, `"ab"`}
		out = append(append(out, space...), names[g.IntN(len(names))]...)
		out = appendValue(g, append(out, ':'), depth-1)
	}
	return append(append(out, space...), '}')
}

// fill replaces each percent sign of a text by a random value.
func fill(g *rand.Rand, text string) string {
	values := []string{
		`null`, `true`, `false`, `0`, `-1.5e3`, `12`, `1200`, `""`, `"x"`, `"a longer text, \"quoted\""`, `"\u00e9"`, `"a:b,{}[]"`,
		`"exactly"`, `"exactly7"`, `"01234567890123456789012345678901234567890123456789012345678901234"`,
	}
	for strings.Contains(text, "%") {
		text = strings.Replace(text, "%", values[g.IntN(len(values))], 1)
	}
	return text
}

// damage changes a byte of a text.
func damage(g *rand.Rand, text string) string {
	b := []byte(text)
	b[g.IntN(len(b))] = `"\{}[],:0a `[g.IntN(11)]
	return string(b)
}

// A masker that has seen other texts masks a text like a new one, whether their shapes are equal or
// not. What is left is what the library's parser finds.
func TestShapes(t *testing.T) {
	rules := []Rule{
		{Remove: []string{"a"}, Hash: []string{"b"}}, {Remove: []string{"**.a"}}, {Hash: []string{"**.a", "*.b"}}, {Remove: []string{"a.*"}},
		{Remove: []string{"*"}}, {Replace: []Replacement{{"**.b", "12"}, {"a", "text"}}}, {Hash: []string{"*"}, Remove: []string{"c.a"}},
	}
	hits := 0
	for seed := range testseed.Range(t, 2000) {
		g := rand.New(rand.NewPCG(seed, 7))
		rule := g.IntN(len(rules))
		paths := newTestRule(t, rules[rule])
		old := newMasker([]byte(testSecret))
		shapes := []string{string(appendValue(g, nil, 3)), string(appendValue(g, nil, 3))}
		for range 12 {
			text := fill(g, shapes[max(0, g.IntN(6)-4)])
			if g.IntN(6) == 0 {
				text = damage(g, text)
			}
			got, changed, err := old.maskJSON(paths, []byte(text))
			if old.shapes[old.oldest].misses == 0 {
				hits++
			}
			want, wantChanged, wantErr := newMasker([]byte(testSecret)).maskJSON(paths, []byte(text))
			if !bytes.Equal(got, want) || changed != wantChanged || (err == nil) != (wantErr == nil) {
				t.Fatalf("seed %d: %s becomes\n%s, %t, %v, want\n%s, %t, %v", seed, text, got, changed, err, want, wantChanged, wantErr)
			}
			parsed, readErr := readValue([]byte(text))
			if (err == nil) != (readErr == nil) {
				t.Fatalf("seed %d: %s: got error %v, but encoding/json has %v", seed, text, err, readErr)
			}
			if err != nil || rule != 1 {
				continue
			}
			left, err := readValue(got)
			if err != nil || fmt.Sprint(left) != fmt.Sprint(removeField(parsed, "a")) {
				t.Fatalf("seed %d: %s becomes %s, error %v", seed, text, got, err)
			}
		}
	}
	if hits < 5000 {
		t.Errorf("only %d texts had the shape of another", hits)
	}
}

// White space is part of a shape, so it cannot hide an object where the previous text had a scalar.
func TestSpaceBeforeValueChangesShape(t *testing.T) {
	paths := newTestRule(t, Rule{Remove: []string{"**.secret"}, Hash: []string{"id"}})
	for _, text := range []string{`{"id":1,"user": {"secret":2}}`, "{\"id\":1,\"user\":\n[{\"secret\":2}]}", `{"id": 1,"user":null}`} {
		m := newMasker([]byte(testSecret))
		if _, _, err := m.maskJSON(paths, []byte(`{"id":1,"user":null}`)); err != nil {
			t.Fatal(err)
		}
		got, _, err := m.maskJSON(paths, []byte(text))
		want, _, _ := newMasker([]byte(testSecret)).maskJSON(paths, []byte(text))
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s becomes %s with error %v, want %s", text, got, err, want)
		}
	}
}
