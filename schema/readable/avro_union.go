package readable

import (
	"bytes"
	"fmt"
	"slices"

	"weir/schema/avro"
)

// usualShape returns how the ordinary values of a type are shown.
func usualShape(t *avro.Type) shape {
	switch t.Kind {
	case avro.Null:
		return null
	case avro.Boolean:
		return boolean
	case avro.Array:
		return array
	case avro.Record, avro.Map:
		return object
	case avro.Float, avro.Double:
		return number
	case avro.Int, avro.Long:
		if clockOf(t) == nil {
			return number
		}
	default:
		if logical := binaryType(t); logical == logicalDecimal || logical == logicalBigDecimal {
			return number
		}
	}
	return text
}

// fits reports whether v can be a value of a union's branch. It does not look into nested values, so
// choosing a branch never backtracks.
func fits(t *avro.Type, v *node, isDefault bool) bool {
	switch t.Kind {
	case avro.Array, avro.Map:
		return v.shape == usualShape(t)
	case avro.Record:
		if v.shape != object || len(v.items) > len(t.Fields) {
			return false
		}
		values, stray := matchFields(t, v)
		for i, value := range values {
			if value == nil && t.Fields[i].Default() == nil {
				return false
			}
		}
		return stray == nil
	default:
		_, err := appendAvroScalar(nil, t, v, isDefault)
		return err == nil
	}
}

func branchesWhere(union *avro.Type, ok func(*avro.Type) bool) (found []int) {
	for i, branch := range union.Items {
		if ok(branch) {
			found = append(found, i)
		}
	}
	return found
}

func branchNames(union *avro.Type) string {
	var names []string
	for _, branch := range union.Items {
		names = append(names, branch.FullName())
	}
	return listNames(names)
}

func branchByName(union *avro.Type, name string) int {
	return slices.IndexFunc(union.Items, func(b *avro.Type) bool { return b.FullName() == name })
}

// namedBranch returns the branch that a value in the standard form names, or -1.
func namedBranch(union *avro.Type, v *node) int {
	if v.shape != object || len(v.items) != 1 {
		return -1
	}
	return branchByName(union, v.items[0].name)
}

// chooseBranch returns the branch of a value, and the value without its label. The value may not fit
// the branch, if that gives the more precise error.
func chooseBranch(union *avro.Type, v *node) (int, *node, error) {
	if label, value := v.labeled(); value != nil {
		if i := branchByName(union, label); i >= 0 {
			return i, value, nil
		}
		return 0, nil, expected("the type "+branchNames(union), v.items[0])
	}
	for _, isCandidate := range []func(*avro.Type) bool{
		func(b *avro.Type) bool { return usualShape(b) == v.shape && fits(b, v, false) },
		func(b *avro.Type) bool { return fits(b, v, false) },
	} {
		if found := branchesWhere(union, isCandidate); len(found) == 1 {
			return found[0], v, nil
		} else if len(found) > 1 {
			return 0, nil, fmt.Errorf(`the value fits both %s and %s: name its type, as in {"@type": %[1]q, "value": …}`,
				union.Items[found[0]].FullName(), union.Items[found[1]].FullName())
		}
	}
	if i := namedBranch(union, v); i >= 0 {
		return i, v.items[0], nil
	}
	found := branchesWhere(union, func(b *avro.Type) bool { return usualShape(b) == v.shape })
	if len(found) == 0 {
		found = branchesWhere(union, func(b *avro.Type) bool { return b.Kind != avro.Null })
	}
	if len(found) == 1 {
		return found[0], v, nil
	}
	err := expected("a valid "+branchNames(union), v)
	if len(found) > 1 && v.shape == object {
		err = fmt.Errorf(`%w: to find the wrong field, name the type first, as in {"@type": %q, "value": …}`, err,
			union.Items[found[0]].FullName())
	}
	return 0, nil, err
}

// defaultBranch is chooseBranch for a default, which belongs to the first branch that fits.
func defaultBranch(union *avro.Type, v *node) (int, *node, error) {
	if i := slices.IndexFunc(union.Items, func(b *avro.Type) bool { return fits(b, v, true) }); i >= 0 {
		return i, v, nil
	}
	return 0, nil, expected(branchNames(union), v)
}

// isAmbiguous reports whether chooseBranch might not find the branch of a shown value.
func isAmbiguous(union, branch *avro.Type, json []byte) bool {
	shown := shapeOf(json[0])
	hasRival := slices.ContainsFunc(union.Items, func(b *avro.Type) bool { return b != branch && usualShape(b) == shown })
	switch {
	case branch.Kind == avro.Map:
		return hasRival || bytes.HasPrefix(json, []byte(`{"@type":`))
	case !hasRival && shown == usualShape(branch):
		return false
	case branch.Kind == avro.Record:
		return slices.ContainsFunc(union.Items, func(b *avro.Type) bool {
			return b.Kind == avro.Map || b != branch && b.Kind == avro.Record && acceptsFields(b, branch)
		})
	}
	p := parser{source: string(json)}
	i, _, err := chooseBranch(union, p.readValue())
	return err != nil || union.Items[i] != branch
}

// acceptsFields is fits for an object with all fields of another record.
func acceptsFields(record, other *avro.Type) bool {
	shared := 0
	for i := range record.Fields {
		f := &record.Fields[i]
		if i < len(other.Fields) && other.Fields[i].Name == f.Name ||
			slices.ContainsFunc(other.Fields, func(g avro.Field) bool { return g.Name == f.Name }) {
			shared++
		} else if f.Default() == nil {
			return false
		}
	}
	return shared == len(other.Fields)
}
