package jsonschema

import (
	"cmp"
	"slices"
	"strings"
)

// kind says what a node allows.
type kind uint8

const (
	anything kind = iota // {} or true
	nothing              // false
	null
	boolean
	text
	number
	list
	object
	enum        // one of several values
	constant    // one value
	negation    // all that another schema refuses
	condition   // if, then and else, which the registry does not compare
	combination // allOf, anyOf or oneOf
	reference   // $ref
)

// A node is a schema inside a JSON Schema. A schema that has keywords for several kinds is an allOf
// combination of them.
type node struct {
	kind       kind
	hasDefault bool
	isInteger  bool        // of a number
	isJoined   bool        // of a combination that stands for keywords of several kinds
	word       string      // the keyword of a combination
	limits     [4]*float64 // in the order of limitWords
	pattern    *string     // of a text
	multipleOf *value      // of a number
	values     []string    // of an enum or a constant, as normalized JSON
	parts      []*node     // of a combination, or the schema of a negation
	target     *node       // of a reference
	*content               // of a list or an object

	source *value   // the schema in the text
	words  []string // the keywords of the source that the node stands for, or nil for all
}

// isBytes reports whether Kafka Connect reads a node as bytes. Its converter has changed the JSON
// type of decimals, so Confluent's registry lets the type of such nodes change.
func (n *node) isBytes() bool {
	if n.source == nil || n.words != nil {
		return false
	}
	v := n.source.member("connect.type")
	return v != nil && v.text == "bytes"
}

// content is what only lists and objects have.
type content struct {
	isUnique      bool
	isClosed      bool  // additionalProperties or additionalItems is false
	additional    *node // the schema for them, or nil
	unevaluated   *node // the schema of unevaluatedProperties or unevaluatedItems, or nil
	items         *node // the schema for all elements, or nil
	tuple         []*node
	contained     [2]*float64 // in the order of containsWords
	properties    table[*node]
	patterns      table[*node] // for properties by their names
	required      map[string]bool
	neededNames   table[[]string] // properties that another property needs
	neededSchemas table[*node]    // schemas that hold if a property exists
}

// isOpen reports whether an object or list may contain anything besides its own parts.
func (c *content) isOpen() bool {
	return !c.isClosed && c.additional == nil && len(c.patterns.names) == 0 &&
		(c.unevaluated == nil || c.unevaluated.kind == anything)
}

// coverRest returns the schema that restricts what an object or list contains besides its own
// parts. It returns nil if that can be anything, or nothing.
func (c *content) coverRest() *node {
	if rest := c.unevaluated; rest != nil && rest.kind != anything && rest.kind != nothing && !c.isClosed {
		return cmp.Or(c.additional, rest)
	}
	return c.additional
}

// limitWords has the keywords of limits, alternately for the largest and the smallest value.
var limitWords = map[kind][]string{
	text:   {"maxLength", "minLength"},
	number: {"maximum", "minimum", "exclusiveMaximum", "exclusiveMinimum"},
	list:   {"maxItems", "minItems"},
	object: {"maxProperties", "minProperties"},
}

// containsWords has the keywords that limit how many elements match the schema of "contains".
var containsWords = []string{"maxContains", "minContains"}

// place is where a schema is inside another. The first place has no outer place.
type place struct {
	outer *place
	word  string
}

func (p *place) join(word string) *place { return &place{p, word} }

// String returns the place as a path, such as #/properties/id.
func (p *place) String() string {
	var parts []string
	for ; p.outer != nil; p = p.outer {
		parts = append(parts, p.word)
	}
	slices.Reverse(parts)
	return "#/" + strings.Join(parts, "/")
}
