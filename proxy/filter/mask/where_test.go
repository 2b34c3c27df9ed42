package mask

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/where"
	"weir/internal/testkit/testseed"
	"weir/schema"
	"weir/schema/readable"
	"weir/schema/records"
	"weir/schema/remote"
)

// documents generates records in which each string is a different secret.
type documents struct {
	*rand.Rand
	secrets int
}

var (
	secrets  = regexp.MustCompile(`secret\d+x`)
	anyNames = []string{"a", "A", "b", "a.b", "e_mail", "_id", "0", "1", "value", "@value", "size[cm]", "/x", "$", "Ünï", "it's", "a b"}
)

func (d *documents) pick(all ...string) string { return all[d.IntN(len(all))] }

func (d *documents) secret() string {
	d.secrets++
	return fmt.Sprintf(`"secret%dx"`, d.secrets)
}

func (d *documents) list(element func() string) string {
	return "[" + element() + strings.Repeat(","+element(), d.IntN(2)) + "]"
}

func (d *documents) object(value func() string) string {
	var fields []string
	for _, i := range d.Perm(len(anyNames))[:1+d.IntN(3)] {
		fields = append(fields, strconv.Quote(anyNames[i])+":"+value())
	}
	return "{" + strings.Join(fields, ",") + "}"
}

func (d *documents) json(depth int, hasDuplicates bool) string {
	inner := func() string { return d.json(depth-1, hasDuplicates) }
	switch n := d.IntN(8); {
	case depth == 0 || n == 0:
		return d.secret()
	case n < 3:
		return d.list(inner)
	case n == 3:
		return `{"@type":"T","value":` + inner() + "}"
	case n == 4 && hasDuplicates:
		return `{"a":` + inner() + `,"\u0061":` + inner() + "}"
	}
	return d.object(inner)
}

const (
	avroTree = `{"type":"record","name":"shop.Tree","fields":[
		{"name":"e_mail","type":["null","string"]},
		{"name":"Cards","type":["null",{"type":"array","items":"Tree"}]},
		{"name":"named","type":{"type":"map","values":["null","Tree"]}},
		{"name":"pay","type":["null",{"type":"record","name":"Card","fields":[{"name":"a","type":"string"}]},
			{"type":"record","name":"Bank","fields":[{"name":"a","type":"string"}]},
			{"type":"record","name":"Cash","fields":[{"name":"value","type":"string"}]},{"type":"map","values":"string"}]}]}`
	protobufTree = `syntax = "proto3"; import "google/protobuf/struct.proto"; import "google/protobuf/wrappers.proto";
		message Tree { string e_mail = 1; string Name = 2 [json_name = "nick"]; repeated Tree sub_trees = 3;
			map<string, Tree> named = 4; map<int32, string> codes = 5; repeated string tags = 6;
			google.protobuf.Struct more = 7; google.protobuf.StringValue note = 8; }`
)

func (d *documents) avro(depth int) string {
	if depth == 0 {
		return `{"e_mail":` + d.secret() + `,"Cards":null,"named":{},"pay":null}`
	}
	inner := func() string { return d.avro(depth - 1) }
	pay := d.pick(`"shop.Card","value":{"a":%s}`, `"shop.Bank","value":{"a":%s}`, `"shop.Cash","value":{"value":%s}`, `"map","value":{"b":%s}`)
	return fmt.Sprintf(`{"e_mail":%s,"Cards":%s,"named":%s,"pay":{"@type":`+pay+"}}", d.secret(), d.list(inner), d.object(inner), d.secret())
}

func (d *documents) protobuf(depth int) string {
	if depth == 0 {
		return `{"e_mail":` + d.secret() + "}"
	}
	inner := func() string { return d.protobuf(depth - 1) }
	return fmt.Sprintf(`{"e_mail":%s,"Name":%s,"sub_trees":%s,"named":%s,"codes":{"0":%s,"-7":%s},"tags":%s,"more":%s,"note":%s}`,
		d.secret(), d.secret(), d.list(inner), d.object(inner), d.secret(), d.secret(), d.list(d.secret),
		d.object(func() string { return d.json(2, false) }), d.secret())
}

// path returns a path, in any notation, that has a good chance to find something in a value.
func (d *documents) path(value any) string {
	var names []string
	for value != nil && (len(names) == 0 || d.IntN(8) > 0) {
		name := ""
		switch v := value.(type) {
		case map[string]any:
			if len(v) > 0 {
				name = d.pick(slices.Sorted(maps.Keys(v))...)
			}
			value = v[name]
		case []any:
			if value = nil; len(v) > 0 {
				i := d.IntN(len(v))
				name, value = d.pick("", strconv.Itoa(i)), v[i]
			}
		default:
			value = nil
		}
		if name != "" {
			names = append(names, d.pick(name, name, name, name, strings.ToUpper(name), strings.ReplaceAll(name, "_m", "M"),
				d.pick("*", "**", "")))
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	dotted := strings.Join(names, ".")
	return d.pick(dotted, dotted, "$."+dotted, "."+dotted, strconv.Quote(dotted), d.pick("value.", "@value.")+dotted,
		"/"+strings.Join(names, "/"), "$["+strings.Join(names, "][")+"]", `$["`+strings.Join(names, `"]["`)+`"]`)
}

// Whatever a condition finds with a path is gone from a record that was masked with that path.
func TestMaskCoversWhere(t *testing.T) {
	d := &documents{Rand: rand.New(rand.NewPCG(testseed.Get(t), 2))}
	for _, c := range []struct {
		kind     schema.Type
		text     string
		generate func() string
	}{
		{schema.JSONSchema, "{}", func() string { return d.json(4, true) }},
		{schema.Avro, avroTree, func() string { return d.avro(1 + d.IntN(2)) }},
		{schema.Protobuf, protobufTree, func() string { return d.protobuf(1 + d.IntN(2)) }},
	} {
		t.Run(string(c.kind), func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				must(0, json.NewEncoder(w).Encode(remote.Schema{Type: string(c.kind), Text: c.text}))
			}))
			defer server.Close()
			codec := records.Codec{Registry: records.New(remote.Config{URLs: []string{server.URL}})}
			root := must(must(readable.Parse(c.kind, c.text, nil)).Type(""))
			format, m, hits := newTestFormat(t, c.kind, c.text), newMasker(nil), 0
			for range 60 {
				text := c.generate()
				r, forms := &kgo.Record{Topic: "t", Value: []byte(text)}, []string{text}
				data := r.Value
				if c.kind != schema.JSONSchema {
					data = append(root.Index(), must(root.Write(data))...)
					r.Value = append([]byte{0, 0, 0, 0, 1}, data...)
					forms = append(forms, string(must(codec.DecodeStandard(t.Context(), r, records.Value)).JSON))
				}
				decoded := must(where.DecodeParts(t.Context(), codec, r, false, true))
				for range 40 {
					path := d.path(must(readValue([]byte(d.pick(forms...)))))
					condition, err := where.ParsePath(path)
					if err != nil {
						continue
					}
					found := secrets.FindAllString(strings.Join(condition.Values(decoded), " "), -1)
					config := []Rule{{Remove: []string{path}}, {Hash: []string{path}}, {Replace: []Replacement{{path, "x"}}}}[d.IntN(3)]
					config.Topics = []string{"*"}
					rule, err := parseRule(config)
					if len(found) == 0 || err != nil && strings.Contains(err.Error(), "names no field") { // @value
						continue
					}
					hits++
					masked, _, err := format.mask(&m.editor, must(rule, err).paths, data)
					if err != nil || slices.ContainsFunc(found, func(s string) bool { return strings.Contains(string(masked), s) }) {
						t.Fatalf("%+v finds %s in %s, which is masked as %q, %v", config, found, text, masked, err)
					}
					if c.kind != schema.JSONSchema {
						must(root.Show(masked[len(root.Index()):]))
					}
				}
			}
			if hits < 400 {
				t.Errorf("only %d paths have found something", hits)
			}
		})
	}
}

func TestPathsToOtherPartsAreRejected(t *testing.T) {
	for path, want := range map[string]string{
		"@headers.card": "headers cannot be masked", "@key.id": "set part to key", "@value": "write $.@value",
	} {
		if _, err := parseRule(Rule{Topics: []string{"*"}, Remove: []string{path}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
	paths := newTestRule(t, Rule{Part: "key", Remove: []string{"@key.id"}})
	if got, _, err := newMasker(nil).maskJSON(paths, []byte(`{"id":1}`)); string(got) != "{}" {
		t.Errorf("@key.id leaves %s, %v", got, err)
	}
}

// A wildcard after an optional record means its fields, not the branch of the union.
func TestWildcardKeepsOptionalRecord(t *testing.T) {
	format := newTestFormat(t, schema.Avro, `["null",{"type":"record","name":"R","fields":[{"name":"a","type":"string"}]}]`)
	got, _, err := format.mask(&newMasker(nil).editor, newTestRule(t, Rule{Replace: []Replacement{{"*", "x"}}}), []byte("\x02\x06ann"))
	if string(got) != "\x02\x02x" {
		t.Errorf("got %q, %v", got, err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
