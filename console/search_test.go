package console

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testenv"
	"weir/testing/testseed"
)

func TestAppendLower(t *testing.T) {
	for _, text := range []string{"", "abc", "@AZ[`az{", "Straße ÄÖÜ X", "AİK\u212aȺ", "A\xffB\xc3"} {
		if got, want := string(appendLower([]byte("Ä"), text)), "Ä"+strings.ToLower(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestConditionsOnUnusualJSON(t *testing.T) {
	nested := func(n int) string { return `{"a":` + strings.Repeat("[", n) + "1" + strings.Repeat("]", n) + "}" }
	for _, x := range []struct {
		where, data string
		want        bool
	}{
		{"a = 1", " \n{ \"a\" : 1 }\n", true},
		{"a = 1", `{"a":2,"a":1}`, true},
		{"a = 1", `{"a":1,"a":2}`, false},
		{"a = 1", `{"a":1,"A":2}`, true},
		{"a = 1", `{"A":2,"a":1}`, true},
		{"a = 1", `{"\u0061":1.0}`, true},
		{"a = 1", `[{"a":2},[{"a":1}]]`, true},
		{"a = 1", `{"a":1} {"a":2}`, true},
		{"a = 1", `{"b":1} {"a":1}`, false},
		{"a = 1", `text {"a":1}`, false},
		{"a = 1", `{"a":1,`, false},
		{"a = 1", `{"a":1,"b":nothing}`, false},
		{"a = 1", `{"b":"\"a\":1","c":{"a":1}}`, false},
		{"a != 1", `{"a":[ ]}`, false},
		{"a != 1", `{`, false},
		{"a = null", `{"a":[1,null]}`, true},
		{"a.-1 = 1", `{"a":[1]}`, false},
		{`a = "x\"ü"`, `{"a":"x\"\u00fc"}`, true},
		{"a ~ Ü", `{"a":"SÜD"}`, true},
		{"a = 1", nested(maxLists), true},
		{"a = 1", nested(1 << 16), false},
	} {
		all, err := parseConditions(x.where)
		if err != nil {
			t.Fatal(err)
		}
		if got := all.areMet([]byte(x.data)); got != x.want {
			t.Errorf("%s in %.50s: %v", x.where, x.data, got)
		}
	}
}

// A value that was damaged anywhere matches only if it still is JSON with the field.
func TestConditionsOnDamagedJSON(t *testing.T) {
	all, err := parseConditions(`b.c = "x]"`)
	if err != nil {
		t.Fatal(err)
	}
	const signs = `{}[]",:\ x1`
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	matches := 0
	for range 20_000 {
		data := []byte(`{"a": ["}\"", {"c": 1}], "b": {"d": [[], {}], "c": "x]"}, "e": -1.5}`)
		for range 2 {
			data[random.IntN(len(data))] = signs[random.IntN(len(signs))]
		}
		data = data[:len(data)-random.IntN(2)*random.IntN(len(data))]
		var decoded struct{ B struct{ C any } }
		want := json.NewDecoder(strings.NewReader(string(data))).Decode(&decoded) == nil && decoded.B.C == "x]"
		if got := all.areMet(data); got != want {
			t.Fatalf("%s: %v", data, got)
		}
		if want {
			matches++
		}
	}
	if matches == 0 {
		t.Error("no value has matched")
	}
}

// A search passes millions of records that it does not show.
func TestSearchAllocatesNothingForOtherRecords(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("with the race detector, a pool drops buffers")
	}
	r := &kgo.Record{Key: []byte("Key"), Headers: []kgo.RecordHeader{{Key: "From", Value: []byte("Shop")}},
		Value: []byte(`{"order":7,"total":120.5,"customer":{"city":"Köln"},"items":[{"sku":"A-1"},{"sku":"B-7"}]}`)}
	for _, q := range []query{{Key: "other"}, {Text: "Paris"}, {Where: "total > 999 or customer.city ~ Paris or items.sku = C"}} {
		var err error
		if q.conditions, err = parseConditions(q.Where); err != nil {
			t.Fatal(err)
		}
		matches := q.filter(t.Context(), &decoder{})
		allocations := testing.AllocsPerRun(100, func() {
			if matches(r) {
				t.Error("the record matches")
			}
		})
		if allocations > 0 {
			t.Errorf("%s%s%s: %v allocations for a record", q.Key, q.Text, q.Where, allocations)
		}
	}
}
