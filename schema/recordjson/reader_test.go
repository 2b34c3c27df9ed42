package recordjson

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
)

// generator writes lines that are mostly plausible, so that one mistake seldom hides the others.
type generator struct{ *rand.Rand }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g generator) join(open, end string, most int, element func() string) string {
	elements := make([]string, g.IntN(most+1))
	for i := range elements {
		elements[i] = g.pick("", "", " ", "\t\r\n") + element() + g.pick("", "", " ")
	}
	return open + strings.Join(elements, ",") + end
}

func (g generator) text() string {
	return g.pick(`""`, `"a"`, `"b"`, `"Köln 😀"`, `"{\"a\":\"\\\/\n\"}"`, `"\u0061\ud83d\ude00"`, `"AMg="`, `"AM\ng="`,
		`"readable"`, `"header"`, `"long"`, `"json"`, `"12"`, `"2026-01-31T11:00:00.5Z"`, `"2026-01-31 12:00:00\u002b0100"`,
		`null`, `null`, g.pick(`"\\ud83d"`, `"\ud83d"`, `"\ude00\ud83d\ude00"`))
}

func (g generator) number() string {
	if g.IntN(4) > 0 {
		return g.pick("0", "1", "200", "null")
	}
	return g.pick("-0", "-1", "256", "1.0", "1e2", "2147483647", "2147483648", "-2147483648", "-2147483649", "1769857200000",
		"9223372036854775806", "9223372036854775807", "9223372036854775808")
}

func (g generator) any() string {
	switch g.IntN(7) {
	case 0:
		return g.join("[", "]", 2, g.any)
	case 1:
		return g.object(2, "a", "key")
	case 2:
		return g.pick("true", "false")
	case 3:
		return g.number()
	}
	return g.text()
}

// mostly returns any other value now and then.
func (g generator) mostly(usual func() string) func() string {
	return func() string {
		if g.IntN(12) == 0 {
			return g.any()
		}
		return usual()
	}
}

func (g generator) object(most int, names ...string) string {
	return g.join("{", "}", most, func() string {
		name := g.pick(names...)
		value := g.mostly(func() string { return g.valueOf(name) })()
		if g.IntN(8) == 0 {
			name = g.pick(strings.ToUpper(name), strings.NewReplacer("k", "\u212a", "s", "ſ", "i", "İ").Replace(name),
				strings.ReplaceAll(name, "e", `\u0065`), name+"_", name+`\ud83d`, "a/~0")
		}
		return `"` + name + `"` + g.pick(":", ":", " : ") + value
	})
}

func (g generator) valueOf(name string) string {
	switch name {
	case "partition", "offset", "broker", "keySchema", "valueSchema", "ts", "timestamp":
		return g.number()
	case "valueBase64":
		return g.pick(`"AMg="`, `"AMg="`, `""`, g.text(), g.join("[", "]", 3, g.mostly(g.number)))
	case "headers":
		return g.pick(g.object(3, "a", "b"), g.join("[", "]", 4, g.mostly(g.text)),
			g.join("[", "]", 2, g.mostly(func() string { return g.object(3, "key", "value") })))
	case "headerList":
		return g.join("[", "]", 3, g.mostly(func() string { return g.object(3, "name", "value", "valueBase64") }))
	}
	return g.text()
}

func (g generator) line() string {
	names := []string{"value", "headers", "headerList"}
	for range g.IntN(5) {
		names = append(names, g.pick(g.pick(knownFields...), g.pick(knownFields...), g.pick("offset", "payload", "time", "key"),
			g.pick("id", "id", "partitionID")))
	}
	text := g.mostly(func() string { return g.object(6, names...) })()
	if g.IntN(4) > 0 {
		return text
	}
	at := g.IntN(len(text) + 1)
	noise := g.pick("", ",", ":", "{", "}", "[", "]", `"`, `\`, "1", "{}", " ", "\n", "\f", "\u00a0", "\xff", "\x00")
	return g.pick(text[:at], text[:at]+noise+text[at:], text[:at]+noise+text[min(at+1, len(text)):], text+noise)
}

// staleByte matches a null in a list of bytes after two earlier values of its field. encoding/json reuses the first one's
// buffer, and so can return a byte that the second one has removed.
var staleByte = regexp.MustCompile(`(?s)(64"\s*:.*){2}64"\s*:\s*\[[^]]*null`)

// clearStaleBytes accepts the reader's zeros. Names, values, lengths and all other bytes must still be equal.
func clearStaleBytes(want, got []listedHeader) {
	for i := range min(len(want), len(got)) {
		for j := range min(len(want[i].ValueBase64), len(got[i].ValueBase64)) {
			if got[i].ValueBase64[j] == 0 {
				want[i].ValueBase64[j] = 0
			}
		}
	}
}

// compareWithReference checks the verdict, the fields and the headers of a line, and what becomes of its strings
// and times. in has read other lines before.
func compareWithReference(t *testing.T, in *reader, text []byte) {
	t.Helper()
	if checkEncoding(text) != nil {
		return // parseBytes makes it text
	}
	check := func(what string, got, want any) {
		t.Helper()
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%s of %q:\n got %+v\nwant %+v", what, text, got, want)
		}
	}
	want, wantUnknown, wantErr := decodeLine(text)
	in.read(text)
	unknown, err := in.verdict()
	if isRejectedExport(err) && isRejectedExport(wantErr) {
		return // the reference chooses at random if the line has the fields of two tools
	}
	if check("the error", fmt.Sprint(err), fmt.Sprint(wantErr)); err != nil {
		return
	}
	check("the unknown fields", unknown, wantUnknown)
	if staleByte.Match(text) {
		clearStaleBytes(want.HeaderList, in.line.HeaderList)
	}
	check("the fields", in.line, want)

	headers, err := decodeHeaders(first(want.Headers))
	if check("the headers' error", fmt.Sprint(in.headersErr), fmt.Sprint(err)); err == nil {
		check("the headers", append([]Header(nil), in.headers...), headers)
	}
	var value string
	if raw := first(want.Value); json.Unmarshal(raw, &value) == nil {
		d, err := in.content("value", raw)
		if check("the value's validity", err == nil, checkEscapes(raw) == nil); err == nil {
			check("the value", d.Bytes, []byte(value))
		}
	}
	if raw := first(want.Timestamp, want.Time, want.TS); raw != nil && raw[0] != '"' {
		var wantMs int64
		isValid := json.Unmarshal(raw, &wantMs) == nil && wantMs < math.MaxInt64
		ms, ok, _ := in.unixMs()
		if check("the timestamp's validity", ok, isValid); ok {
			check("the timestamp", ms, wantMs)
		}
	}
}

func isRejectedExport(err error) bool {
	return slices.Contains([]error{errKcatDecoded, errRedpandaConsole}, err)
}

func TestReaderMatchesEncodingJSON(t *testing.T) {
	g, in := generator{rand.New(rand.NewPCG(testseed.Get(t), 0))}, new(reader)
	for range 20_000 {
		compareWithReference(t, in, []byte(g.line()))
	}
}

func FuzzReader(f *testing.F) {
	f.Add([]byte(`{"Key":"k","value":"\n","ts":1,"headers":[{"key":"a"}],"headerList":[{"name":"a","valueBase64":[1]}],"id":1}`))
	f.Fuzz(func(t *testing.T, text []byte) { compareWithReference(t, new(reader), text) })
}

// Callers reuse the text.
func TestRecordOwnsItsMemory(t *testing.T) {
	for _, line := range []string{
		`{"topic":"t","partition":1,"key":"k","value":{"a":1},"headers":{"a":"1"},"decoded":[1]}`,
		`{"key":"\n","payload":"v","headers":["a","1"],"headerList":[{"name":"a","value":"2"}]}`,
	} {
		text := []byte(line)
		got, err := Parse(text)
		clear(text)
		before, _ := json.Marshal(got)
		want, _ := Parse([]byte(line))
		if after, _ := json.Marshal(want); err != nil || string(before) != string(after) || before == nil {
			t.Errorf("got %s, %v; want %s", before, err, after)
		}
	}
}
