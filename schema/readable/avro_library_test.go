package readable

import (
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/avro"

	"weir/internal/testkit/testseed"
	schemas "weir/schema"
)

// Whatever a library for Avro encodes must be read as the library reads it.
func TestAvroAsLibrary(t *testing.T) {
	const schema = `{"type":"record","name":"Node","namespace":"a.b","fields":[
		{"name":"l","type":"long"},{"name":"i","type":{"type":"int"}},{"name":"d","type":"double"},{"name":"f","type":"float"},{"name":"o","type":"boolean"},
		{"name":"s","type":"string"},{"name":"n","type":"null"},{"name":"e","type":{"type":"enum","name":"E","symbols":["X","Y","Z"]}},
		{"name":"list","type":{"type":"array","items":["null","long","string","a.b.E"]}},{"name":"m","type":{"type":"map","values":"c.D"}},
		{"name":"next","type":["null",{"type":"Node"}]}]}`
	const other = `{"type":"record","name":"c.D","fields":[{"name":"x","type":{"type":"array","items":"int"}}]}`
	cache := &avro.SchemaCache{}
	if _, err := cache.Parse(other); err != nil {
		t.Fatal(err)
	}
	library, err := cache.Parse(schema)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := Parse(schemas.Avro, schema, []schemas.Import{{Name: "c.D", Text: other}})
	if err != nil {
		t.Fatal(err)
	}
	own := parsed.types[0]
	r := rand.New(rand.NewPCG(testseed.Get(t), 2))
	var node func(depth int) map[string]any
	node = func(depth int) map[string]any {
		v := map[string]any{"l": int64(r.Uint64()), "i": int32(r.Uint32()), "d": r.NormFloat64() * math.Pow10(r.IntN(50)-25), "f": float32(r.IntN(1000)) / 8, "o": r.IntN(2) == 0, "n": nil,
			"s": strings.Repeat("é\"<", r.IntN(40)), "e": []string{"X", "Y", "Z"}[r.IntN(3)], "m": map[string]any{}, "next": nil}
		var list []any
		for range r.IntN(5) {
			list = append(list, []any{nil, int64(math.MinInt64), "Kafka"}[r.IntN(3)])
		}
		v["list"] = list
		if r.IntN(2) == 0 {
			v["m"] = map[string]any{"key": map[string]any{"x": []any{int32(r.IntN(9)), int32(-1)}}}
		}
		if depth > 0 {
			v["next"] = node(depth - 1)
		}
		return v
	}
	for i := range 200 {
		v := node(i % 5)
		data, err := library.Encode(v)
		if err != nil {
			t.Fatal(err)
		}
		want, err := library.EncodeJSON(v)
		if err != nil {
			t.Fatal(err)
		}
		got, err := own.Show(data)
		if err != nil || withoutExponents(t, got) != withoutExponents(t, want) || own.Name() != "a.b.Node" {
			t.Fatalf("%v %s\n%s\nwant\n%s", err, own.Name(), got, want)
		}
		if _, err := own.Show(data[:r.IntN(len(data))]); err == nil {
			t.Fatal("data that ends too early was read")
		}
	}
}

var exponential = regexp.MustCompile(`[0-9.]+e[-+][0-9]+`)

// withoutExponents writes the numbers of a JSON text in decimal notation, with the same digits. The
// library uses an exponent below 1e-4 and from 1e6, and Weir only below 1e-6 and from 1e21.
func withoutExponents(t *testing.T, text []byte) string {
	t.Helper()
	return exponential.ReplaceAllStringFunc(string(text), func(number string) string {
		f, err := strconv.ParseFloat(number, 64)
		if err != nil {
			t.Fatal(err)
		}
		return strconv.FormatFloat(f, 'f', -1, 64)
	})
}
