package jsonschema

import (
	"slices"
	"strconv"
	"strings"
)

// identities finds parts of schemas that have the same text. Each different value has a number, so
// that large values are read only once.
type identities struct {
	numbers map[string]int
	values  map[*value]int
	nodes   map[*node]int
}

func newIdentities() *identities {
	return &identities{numbers: map[string]int{}, values: map[*value]int{}, nodes: map[*node]int{}}
}

// number returns the number for a description.
func (i *identities) number(description string) int {
	n, known := i.numbers[description]
	if !known {
		n = len(i.numbers)
		i.numbers[description] = n
	}
	return n
}

// identifyValue returns the same number for values that mean the same. The order of members does
// not matter, nor do zeros at the end of a number.
func (i *identities) identifyValue(v *value) int {
	n, known := i.values[v]
	if known {
		return n
	}
	text := v.text
	if v.kind == decimalValue && strings.Contains(text, ".") && !strings.Contains(text, "E") {
		text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	}
	parts := make([]string, len(v.items))
	for j := range v.items {
		parts[j] = strconv.Itoa(i.identifyValue(&v.items[j]))
		if v.kind == objectValue {
			parts[j] = strconv.Quote(v.names[j]) + parts[j]
		}
	}
	kind := v.kind
	if v.kind == objectValue {
		slices.Sort(parts)
	} else if v.kind == decimalValue {
		kind = integerValue
	}
	n = i.number(strconv.Itoa(int(kind)) + text + " " + strings.Join(parts, ","))
	i.values[v] = n
	return n
}

// identify returns the same number for nodes that stand for the same keywords with the same values.
func (i *identities) identify(n *node) int {
	number, known := i.nodes[n]
	if known {
		return number
	}
	if n.words == nil {
		number = i.identifyValue(n.source)
	} else {
		description := strconv.Itoa(int(n.kind)) + strconv.FormatBool(n.isInteger)
		for _, word := range n.words {
			if v := n.source.member(word); v != nil {
				description += " " + word + " " + strconv.Itoa(i.identifyValue(v))
			}
		}
		number = i.number(description)
	}
	i.nodes[n] = number
	return number
}

// distinguish returns the nodes without those that repeat an earlier one.
func (i *identities) distinguish(nodes []*node) []*node {
	seen := make(map[int]bool, len(nodes))
	var out []*node
	for _, n := range nodes {
		if number := i.identify(n); !seen[number] {
			seen[number] = true
			out = append(out, n)
		}
	}
	return out
}
