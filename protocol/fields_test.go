package protocol

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestKmsgFields pins the name and type of every field of kmsg's requests and responses.
//
// The proxy, its filters, replay and the broker's tracing find fields by name through reflection,
// and often skip a field that is missing, so the compiler does not notice a renamed one. The list
// has all fields, not only the names in our source: filter.Refusal pairs any fields of a request
// and its response that have the same name, and a new lookup needs no entry.
func TestKmsgFields(t *testing.T) {
	const file = "testdata/kmsg_fields.txt"
	structs := map[string][]string{}
	for key := range int16(kmsg.MaxKey + 1) {
		if request := kmsg.RequestForKey(key); request != nil {
			collectFields(structs, reflect.TypeOf(request))
			collectFields(structs, reflect.TypeOf(request.ResponseKind()))
		}
	}
	var list strings.Builder
	for _, name := range slices.Sorted(maps.Keys(structs)) {
		fmt.Fprintf(&list, "%s: %s\n", name, strings.Join(structs[name], ", "))
	}
	if *update {
		if err := os.WriteFile(file, []byte(list.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	pinned, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(pinned) == list.String() {
		return
	}
	for line := range strings.Lines(string(pinned)) {
		name, fields, _ := strings.Cut(strings.TrimSpace(line), ": ")
		for field := range strings.SplitSeq(fields, ", ") {
			if field != "" && !slices.Contains(structs[name], field) {
				t.Errorf("kmsg.%s no longer has the field %s", name, field)
			}
		}
	}
	t.Errorf("%s differs from kmsg. Search the string literals of the tree for each lost name, "+
		"and check filter.Refusal; then run go test -run TestKmsgFields -update", file)
}

// collectFields adds the fields of a message, and those of the structs in it, by struct name.
func collectFields(structs map[string][]string, typ reflect.Type) {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct || typ == reflect.TypeFor[kmsg.Tags]() {
		return
	}
	var fields []string
	for f := range typ.Fields() {
		// The name of a nested struct usually begins with that of its parent.
		kind := strings.Replace(f.Type.String(), "kmsg."+typ.Name(), "~", 1)
		fields = append(fields, f.Name+" "+strings.Replace(kind, "kmsg.", "", 1))
		collectFields(structs, f.Type)
	}
	structs[typ.Name()] = fields
}
