package mask

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"
)

const testSecret = "a secret of the tests"

// newTestRule returns the paths of a rule for values.
func newTestRule(t testing.TB, r Rule) []path {
	t.Helper()
	r.Topics = []string{"*"}
	f, err := New(Config{Secret: testSecret, Rules: []Rule{r}})
	if err != nil {
		t.Fatal(err)
	}
	return f.rules[0].paths
}

func TestJSON(t *testing.T) {
	removed := func(paths ...string) Rule { return Rule{Remove: paths} }
	replaced := func(path, with string) Rule { return Rule{Replace: []Replacement{{path, with}}} }
	for _, c := range []struct {
		rule     Rule
		in, want string
	}{
		{removed("a"), `{"a":1}`, `{}`},
		{removed("a"), ` { "a" : [1, {"a":2}] , "b" : 1.50e+1 } `, ` { "b" : 1.50e+1 } `},
		{removed("b"), `{"a":"\u0041\/", "b":{}, "c":9007199254740993}`, `{"a":"\u0041\/", "c":9007199254740993}`},
		{removed("a", "b"), `{"a":1,"b":2,"c":3,"a":4}`, `{"c":3}`},
		{removed("b", "c"), `{"a":1,"b":2,"c":3}`, `{"a":1}`},
		{removed("a"), `{"\u0061":1,"b":{"a":2}}`, `{"b":{"a":2}}`},
		{removed("a.b"), `{"a":[{"b":1},[{"c":2,"b":3}]],"b":4}`, `{"a":[{},[{"c":2}]],"b":4}`},
		{removed("a.b"), `[{"a":{"b":1}}]`, `[{"a":{}}]`},
		{removed("a.*"), `{"a":{"x":1,"y":2},"b":[1,2]}`, `{"a":{},"b":[1,2]}`},
		{removed("a.*"), `{"a":[1,2,3]}`, `{"a":[]}`},
		{removed("a.*.b"), `{"a":{"x":{"b":1}},"c":{"b":2}}`, `{"a":{"x":{}},"c":{"b":2}}`},
		{removed("**.b"), `{"b":1,"a":[{"x":{"b":2}}],"c":3}`, `{"a":[{"x":{}}],"c":3}`},
		{removed(`a\.b`), `{"a.b":1,"a":{"b":2}}`, `{"a":{"b":2}}`},
		{removed("a.b"), `{"A.b":1,"a":{"B":2},"a.c":3}`, `{"a":{},"a.c":3}`},
		{removed("cards.0.n"), `{"cards":[{"n":1},{"n":2,"m":3}]}`, `{"cards":[{},{"m":3}]}`},
		{removed("codes.404"), `{"codes":{"404":1,"500":2}}`, `{"codes":{"500":2}}`},
		{removed("id", "straße"), `{"ID":1,"_id":2,"idea":3,"STRAẞE":4}`, `{"_id":2,"idea":3}`},
		{removed("**.size[cm]"), `{"a":{"size[cm]":1}}`, `{"a":{}}`},
		{replaced("a", "x\"y"), `{"a":"secret","b":{"a":1}}`, `{"a":"x\"y","b":{"a":1}}`},
		{replaced("**.a", "0"), `[{"a":"s"},{"a":12},{"a":null},{"a":{"b":1}}]`, `[{"a":"0"},{"a":0},{"a":null},{"a":0}]`},
		{removed("$.a", "/b/c"), `{"a":1,"b":{"a":2,"c":3}}`, `{"b":{"a":2}}`},
		{removed("$..a"), `{"a":1,"b":[{"a":2}]}`, `{"b":[{}]}`},
		{removed("a[*].b"), `{"a":[{"b":1,"c":{"b":2}}]}`, `{"a":[{"c":{"b":2}}]}`},
		{removed("a[*].b"), `{"a":{"x":{"b":1}}}`, `{"a":{"x":{}}}`},
		{removed("a[0].b", "/c/0"), `{"a":[{"b":1},{"b":2}],"c":{"0":1,"1":2}}`, `{"a":[{},{}],"c":{"1":2}}`},
		{removed("$.a", "/b", "c[*]", "d["), `{"$":{"a":1},"/b":2,"c[*]":3,"d[":4}`, `{"$":{}}`},
		{removed("x"), `{"a":1, "b":[true,false,null]}`, `{"a":1, "b":[true,false,null]}`},
		{removed("a"), `"a"`, `"a"`},
		{Rule{Hash: []string{"a"}}, `{"a":true,"b":1}`, `{"a":false,"b":1}`},
	} {
		m := newMasker([]byte(testSecret))
		got, changed, err := m.maskJSON(newTestRule(t, c.rule), []byte(c.in))
		if err != nil || string(got) != c.want || changed != (c.in != c.want) {
			t.Errorf("%+v of %s: %s, %t, %v, want %s", c.rule, c.in, got, changed, err, c.want)
		}
	}
}

// Equal values have equal hashes, however they are written, in every field and every record.
func TestHashesJoin(t *testing.T) {
	paths := newTestRule(t, Rule{Hash: []string{"*"}})
	m := newMasker([]byte(testSecret))
	hashes := func(text string) (all []any) {
		got, _, err := m.maskJSON(paths, []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		var fields map[string]any
		if err := json.Unmarshal(got, &fields); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"a", "b", "c"} {
			all = append(all, fields[name])
		}
		return all
	}
	texts := hashes(`{"a":"\u0061nn","b":"ann","c":"bob"}`)
	if texts[0] != texts[1] || texts[0] == texts[2] || len(texts[0].(string)) != 32 {
		t.Errorf("%v", texts)
	}
	numbers := hashes(`{"a":1200,"b":12.0e2,"c":-1200}`)
	if numbers[0] != numbers[1] || numbers[0] == numbers[2] {
		t.Errorf("%v", numbers)
	}
	lists := hashes(`{"a":["ann",1200],"b":null,"c":{"x":"ann"}}`)
	if fmt.Sprint(lists[0]) != fmt.Sprint([]any{texts[0], numbers[0]}) || lists[1] != nil {
		t.Errorf("%v", lists)
	}
	other := newMasker([]byte("another secret of the tests"))
	got, _, _ := other.maskJSON(paths, []byte(`{"a":"ann"}`))
	if strings.Contains(string(got), texts[0].(string)) {
		t.Error("the hash does not depend on the secret")
	}
}

func TestNotJSON(t *testing.T) {
	deep := strings.Repeat("[", maxNesting+1) + strings.Repeat("]", maxNesting+1)
	m := newMasker(nil)
	for _, text := range []string{
		"", " ", "{", `{"a"}`, `{"a":1,}`, `{"a":1}{"a":2}`, `{'a':1}`, `{a:1}`, "[1,]", "[", `"a`, "\"\n\"", `"\x"`, `"\u12"`,
		"01", "1.", "-", "1e", "tru", "nul", "\xef\xbb\xbf{}", "// a\n{}", deep,
	} {
		if _, _, err := m.maskJSON(newTestRule(t, Rule{Remove: []string{"a"}}), []byte(text)); err == nil {
			t.Errorf("%.20q is accepted", text)
		}
	}
}

// hasField reports whether a value has a field with a name, at any depth.
func hasField(value any, name string) bool {
	switch v := value.(type) {
	case map[string]any:
		for key, inner := range v {
			if strings.EqualFold(key, name) || hasField(inner, name) {
				return true
			}
		}
	case []any:
		for _, inner := range v {
			if hasField(inner, name) {
				return true
			}
		}
	}
	return false
}

// removeField removes a field at any depth, with the library's parser.
func removeField(value any, name string) any {
	switch v := value.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(key string, _ any) bool { return strings.EqualFold(key, name) })
		for key := range v {
			v[key] = removeField(v[key], name)
		}
	case []any:
		for i := range v {
			v[i] = removeField(v[i], name)
		}
	}
	return value
}

func readValue(text []byte) (value any, err error) {
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber()
	if err = in.Decode(&value); err == nil {
		if _, end := in.Token(); end != io.EOF {
			return nil, fmt.Errorf("more than one value")
		}
	}
	return value, err
}

// For any JSON, the masked text is what another parser leaves without the field.
func FuzzJSON(f *testing.F) {
	for _, text := range []string{
		`{"a":1,"b":[{"a":"x"},2,{"c":{"a":[]}}]}`, `{"\u0061":1,"b":2}`, `[[],{}, "a", -0.1e3]`, `{"b":1,"a":2,"a":3 , "c":null}`,
		`{"a":{"a":1}}`, `{"b":"\ud800"}`, `{"a":1,}`,
	} {
		f.Add([]byte(text))
	}
	removed := newTestRule(f, Rule{Remove: []string{"**.a"}})
	hashed := newTestRule(f, Rule{Hash: []string{"**.a"}})
	f.Fuzz(func(t *testing.T, text []byte) {
		m := newMasker([]byte(testSecret))
		got, _, err := m.maskJSON(removed, text)
		want, readErr := readValue(text)
		if err != nil {
			if readErr == nil && bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) <= maxNesting {
				t.Fatalf("%q is valid", text)
			}
			return
		}
		if readErr != nil {
			t.Fatalf("%q is accepted: %v", text, readErr)
		}
		left, err := readValue(got)
		if err != nil || hasField(left, "a") {
			t.Fatalf("%q becomes %q: %v", text, got, err)
		}
		if fmt.Sprint(left) != fmt.Sprint(removeField(want, "a")) {
			t.Fatalf("%q becomes %q", text, got)
		}
		if got, _, err = m.maskJSON(hashed, text); err != nil || !json.Valid(got) {
			t.Fatalf("%q is hashed to %q: %v", text, got, err)
		}
	})
}
