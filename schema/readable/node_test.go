package readable

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"
)

// Nodes are reused, so each document follows others that were larger, smaller or invalid.
func TestNodesAsEncodingJSON(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 0))
	for range 200 {
		source := randomDocument(r, r.IntN(5))
		in := json.NewDecoder(strings.NewReader(source))
		in.UseNumber()
		var want any
		if err := in.Decode(&want); err != nil {
			t.Fatal(err)
		}
		p := parsers.Get().(*parser)
		if _, err := p.parse([]byte(source + "]")); err == nil {
			t.Fatalf("%.500s] is accepted", source)
		}
		if v, err := p.parse([]byte(source)); err != nil || !reflect.DeepEqual(v.plain(), want) {
			t.Fatalf("%.500s is read differently: %v", source, err)
		}
		p.release()
	}
}

// randomDocument has up to several blocks of nodes, and objects with repeated names.
func randomDocument(r *rand.Rand, depth int) string {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	if depth == 0 {
		return pick("null", "true", "false", "0", "-1.50e+3", "12345678901234567890", `""`, `"a,]"`, `"\"\u00e9\\"`)
	}
	isObject, items := r.IntN(2) == 0, make([]string, r.IntN(16))
	for i := range items {
		if items[i] = randomDocument(r, depth-1) + pick("", " ", "\r\n\t"); isObject {
			items[i] = fmt.Sprintf(`"\t%d" : %s`, r.IntN(30), items[i])
		}
	}
	if isObject {
		return "{" + strings.Join(items, ",") + "}"
	}
	return "[" + strings.Join(items, ",") + "]"
}

// The readable form is validated from its nodes, and the standard form from its text.
func TestJSONSchemaFormsAgree(t *testing.T) {
	typ := typeOf(t, `json{"properties":{"n":{"type":"integer","maximum":9007199254740992},"b":{"const":true},"l":{"minItems":1}}}`)
	for _, value := range []string{
		` { "n" : 1.0, "b" : true, "l" : [ null ] } `, `{"n":9007199254740993}`, `{"n":"x","n":1}`, `{"n":1e1001}`,
		`{"\u0062":false}`, `{"l":[]}`, `null`,
	} {
		got, err := typ.Write([]byte(value))
		want, _, wantErr := typ.WriteStandard([]byte(value))
		if !bytes.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Errorf("%s gives %s, %v; want %s, %v", value, got, err, want, wantErr)
		}
	}
}
