package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/console/registry"
)

// conditions are what a reader has typed into the field "Where". A value has to meet all conditions
// of at least one of the lists.
type conditions struct {
	anyOf [][]condition

	lock  sync.Mutex        // several partitions are searched at the same time
	spelt map[string]string // fields that records spell otherwise than the reader
}

// Hint says which fields the records spell otherwise than the reader, or is "".
func (all *conditions) Hint() string {
	if all == nil {
		return ""
	}
	all.lock.Lock()
	defer all.lock.Unlock()
	var out []string
	for _, typed := range slices.Sorted(maps.Keys(all.spelt)) {
		out = append(out, fmt.Sprintf("The records have “%s”, not “%s”.", safe(all.spelt[typed]), safe(typed)))
	}
	return strings.Join(out, " ")
}

// find returns the field of an object whose name is a path with its dots. If there is none with
// this name, upper and lower case do not count. If there is none at all, it returns "".
func (all *conditions) find(object jsonText, path []string) (field jsonText) {
	isExact := false
	other := ""
	for quoted, rest := object[1:].cutValue(); quoted != ""; quoted, rest = rest.cutValue() {
		var value jsonText
		value, rest = rest.cutValue()
		switch name := quoted.plain(); {
		case !spellsPath(name, path, strings.EqualFold):
		case spellsPath(name, path, func(a, b string) bool { return a == b }):
			field, isExact = value, true // if a name is there twice, the last field counts
		case !isExact:
			field, other = value, name
		}
	}
	if !isExact && field != "" {
		all.noteSpelling(strings.Join(path, "."), other)
	}
	return field
}

// spellsPath reports whether a name consists of the parts of a path, with dots between them.
func spellsPath(name string, path []string, isEqual func(a, b string) bool) bool {
	for _, wanted := range path[:len(path)-1] {
		part, rest, hasDot := strings.Cut(name, ".")
		if !hasDot || !isEqual(part, wanted) {
			return false
		}
		name = rest
	}
	return isEqual(name, path[len(path)-1])
}

// noteSpelling remembers the name that a record has for a field, for Hint.
func (all *conditions) noteSpelling(typed, name string) {
	all.lock.Lock()
	defer all.lock.Unlock()
	if all.spelt == nil {
		all.spelt = map[string]string{}
	}
	if all.spelt[typed] != name {
		all.spelt[typed] = strings.Clone(name) // name is a part of the record
	}
}

// valueAsJSON returns the value of a record as JSON, decoded by its schema if it names one. It
// returns nil for other values.
func (c *decoder) valueAsJSON(ctx context.Context, r *kgo.Record) []byte {
	if _, ok := registry.SchemaID(r.Value); ok && c.schemas != nil {
		if found, err := c.schemas.Decode(ctx, r.Value); err == nil {
			return found.JSON
		}
		return nil
	}
	return r.Value
}

// areMet reports whether a value in JSON meets the conditions. Most records of a search do not, so
// it reads the fields in place, and checks the syntax last.
func (all *conditions) areMet(data []byte) bool {
	if len(data) == 0 || len(data) > maxOne {
		return false
	}
	value := jsonText(strings.TrimLeft(asString(data), " \t\r\n"))
	meetsAll := func(list []condition) bool {
		return !slices.ContainsFunc(list, func(c condition) bool { return !all.isMet(&c, value, c.path, 0) })
	}
	if !slices.ContainsFunc(all.anyOf, meetsAll) {
		return false
	}
	first, _ := value.cutValue() // a record can have several values
	return json.Valid([]byte(first))
}

// maxLists limits the lists within each other that a search looks into. It reads the content of the
// innermost list once for each of them.
const maxLists = 100

// isMet looks for the field of the condition in a value, which lies within depth lists.
func (all *conditions) isMet(c *condition, value jsonText, path []string, depth int) bool {
	if value.isList() {
		return depth < maxLists && all.isMetInList(c, value, path, depth+1)
	}
	if !value.isObject() {
		return len(path) == 0 && c.compare(value)
	}
	if len(path) == 0 {
		return false
	}
	for n := len(path); n > 0; n-- { // names can have dots
		if field := all.find(value, path[:n]); field != "" {
			return all.isMet(c, field, path[n:], depth)
		}
	}
	if len(path) == len(c.path) && len(path) > 1 && path[0] == "value" { // of the record
		return all.isMet(c, value, path[1:], depth)
	}
	return c.operator == "!="
}

// isMetInList reports whether an element meets the condition. A path can begin with the number of
// the element.
func (all *conditions) isMetInList(c *condition, list jsonText, path []string, depth int) bool {
	wanted, hasNumber := 0, false
	if len(path) > 0 && strings.Trim(path[0], "+-0123456789") == "" { // an error of Atoi allocates
		if n, err := strconv.Atoi(path[0]); err == nil {
			wanted, hasNumber = n, true
			path = path[1:]
		}
	}
	element, rest := list[1:].cutValue()
	for i := 0; element != ""; i++ {
		if (!hasNumber || i == wanted) && all.isMet(c, element, path, depth) {
			return true
		}
		element, rest = rest.cutValue()
	}
	return false
}

// compare compares numbers by their size, and other values as text.
func (c *condition) compare(value jsonText) bool {
	text := value.plain()
	order := strings.Compare(text, c.value)
	if value.isNumber() && order != 0 {
		wanted, err := strconv.ParseFloat(c.value, 64)
		found, wrong := strconv.ParseFloat(text, 64)
		if err == nil && wrong == nil {
			order = cmp.Compare(found, wanted)
		}
	}
	switch c.operator {
	case "=":
		return order == 0
	case "!=":
		return order != 0
	case ">":
		return order > 0
	case ">=":
		return order >= 0
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	}
	return containsInLowerCase(text, c.value)
}
