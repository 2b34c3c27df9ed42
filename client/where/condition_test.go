package where

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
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
		{"a != null", `{"a":{"id":1}}`, true},
		{"a != null", `{"a":[]}`, true},
		{"a.-1 = 1", `{"a":[1]}`, false},
		{`a = "x\"ü"`, `{"a":"x\"\u00fc"}`, true},
		{"a ~ Ü", `{"a":"SÜD"}`, true},
		{"a = 1", nested(maxDepth), true},
		{"a = 1", nested(1 << 16), false},
	} {
		all, err := Parse(x.where)
		if err != nil {
			t.Fatal(err)
		}
		if got := all.Match(Record{Value: []byte(x.data)}); got != x.want {
			t.Errorf("%s in %.50s: %v", x.where, x.data, got)
		}
	}
}

// A value that was damaged anywhere matches only if it still is JSON with the field.
func TestConditionsOnDamagedJSON(t *testing.T) {
	all, err := Parse(`b.c = "x]"`)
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
		if got := all.Match(Record{Value: data}); got != want {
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

func TestConditions(t *testing.T) {
	const order = `{"order":7,"total":120.50,"paid":true,"note":null,"customer":{"city":"New York","a.b":"dots"},
		"items":[{"sku":"A-1","count":2},{"sku":"B-7","count":5}],"id":12345678901234567890}`
	for text, want := range map[string]bool{
		"order = 7": true, "order=7": true, "order = 8": false, "order != 8": true, "order = seven": false,
		"total > 99": true, "total > 1000": false, "total = 120.5": true, "total <= 120.5": true, "total < 9": false,
		"paid = true": true, "note = null": true, "note != null": false,
		"customer.city = New York": true, `customer.city = "New York" and order >= 7`: true,
		"customer.city ~ york": true, "customer.city = New York and order > 7": false, "customer = x": false,
		"customer.a.b = dots": true, "missing = 1": false, "missing != 1": true,
		"items.sku = B-7": true, "items.sku = C": false, "items.0.sku = B-7": false, "items.1.count > 4": true,
		"items.9.sku = A": false, "id = 12345678901234567890": true, "order.deeper = 7": false,
		"order == 7": true, "order == 8": false, "order <> 7": false, "paid = 'true'": true, "customer.city == 'New York'": true,
		"total > 99 AND order = 8": false, "total > 99 && order = 8": false, "total>99&&order=7": true,
		"total > 999 or order = 7": true, "total > 999 OR order = 8": false, "total > 999 || order = 7": true,
		"order = 7 or total > 999 and paid = false": true, "paid = false and order = 7 or total > 999": false,
		"customer.city = 'it''s' or order = 7": true, `"customer.city" = "New York" and 'order' = 7`: true,
		"ORDER = 7": true, "Customer.City = New York": true, "value.order = 7": true, "value.order != 7": false,
		"customer.city ~ new&york": false, "customer.city != a=b": true, "customer.city = New Yorkand": false,
	} {
		all, err := Parse(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got := all.Match(Record{Value: []byte(order)}); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
	for _, text := range []string{"order", "= 7", "a..b = 1", `a = "b`, `a = "b" c`, "a ! 3", "a = 1 and b",
		"a = 1 and", "a = 1 or", "a = 1, b = 2", "a === 1", "a =~ x", "a => 1", "not a = 1", "(a = 1 or b = 2) and c = 3",
		"a = 1 and (b = 2 or c = 3)", "a and b = 1", "a = 'b", "a is null", "a && b = 1", "a = 1 xor b = 2"} {
		if all, err := Parse(text); err == nil {
			t.Errorf("%s is accepted: %v", text, all)
		}
	}
	if all, err := Parse(" "); all != nil || err != nil {
		t.Errorf("no condition: %v, %v", all, err)
	}
	wanted := mustParse(t, "a = 1")
	for _, data := range []string{"", "text", "{", "null"} {
		if wanted.Match(Record{Value: []byte(data)}) {
			t.Errorf("%q meets a condition", data)
		}
	}
}

// A reader who types a field in another case finds the records, and learns the right name.
func TestSpellingHint(t *testing.T) {
	all, err := Parse("STATUS = new and total > 1")
	if err != nil || !all.Match(Record{Value: []byte(`{"status":"new","total":2}`)}) {
		t.Fatal("the record is not found: ", err)
	}
	if got := strings.Join(all.Hints(), " "); got != "The records have “status”, not “STATUS”." {
		t.Error(got)
	}
}

func TestTimes(t *testing.T) {
	r := Record{Value: []byte(`{"at":"2026-05-01T12:30:00.5Z","local":"2026-05-01T12:30:00.5"}`)}
	for text, want := range map[string]bool{
		"at >= 2026-05-01T12:30:00Z": true, `at < "2026-05-01T12:30:00.55Z"`: true, "at < 2026-05-01T14:00:00+02:00": false,
		"at = 2026-05-01T12:30:00.500Z": true, `at = "2026-05-01T12:30:00.500Z"`: false, "at >= 2026-05-01": true,
		"local > 2026-05-01T12:00:00Z": true,
	} {
		if got := mustParse(t, text).Match(r); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}
