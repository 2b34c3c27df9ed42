package readable

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"weir/internal/net/httpmemory"
	"weir/schema/recordjson"
)

// A shape is a kind of JSON value.
type shape uint8

const (
	null shape = iota
	boolean
	number
	text
	array
	object
)

func shapeOf(first byte) shape {
	switch first {
	case 'n':
		return null
	case 't', 'f':
		return boolean
	case '"':
		return text
	case '[':
		return array
	case '{':
		return object
	}
	return number
}

// A node is a JSON value. Unlike the values of encoding/json, it keeps the order of members and the
// source text.
type node struct {
	shape    shape
	identity int    // see identities
	name     string // of a member
	text     string // a string without its escapes, or another scalar's source
	source   string
	at       int     // the offset of source in the document
	items    []*node // elements or members
}

// identities numbers the distinct values of several documents, so that comparing takes constant time.
type identities map[string]int

func (known identities) assign(v *node) {
	key := append([]byte{byte(v.shape)}, v.text...)
	for _, item := range v.items {
		key = binary.AppendUvarint(key, uint64(item.identity))
		key = append(binary.AppendUvarint(key, uint64(len(item.name))), item.name...)
	}
	if v.identity = known[string(key)]; v.identity == 0 {
		v.identity = len(known) + 1
		known[string(key)] = v.identity
	}
}

// equals compares values that were parsed with the same identities. old can be nil.
func (v *node) equals(old *node) bool { return old != nil && v.identity == old.identity }

// member returns a member of an object, or nil. v can be nil.
func (v *node) member(name string) *node {
	if v != nil && v.shape == object {
		if i := slices.IndexFunc(v.items, func(m *node) bool { return m.name == name }); i >= 0 {
			return v.items[i]
		}
	}
	return nil
}

// plain returns v as encoding/json decodes it, with json.Number for all numbers.
func (v *node) plain() any {
	switch v.shape {
	case boolean:
		return v.text == "true"
	case number:
		return json.Number(v.text)
	case text:
		return v.text
	case array:
		elements := make([]any, len(v.items))
		for i, item := range v.items {
			elements[i] = item.plain()
		}
		return elements
	case object:
		members := make(map[string]any, len(v.items))
		for _, item := range v.items {
			members[item.name] = item.plain()
		}
		return members
	default:
		return nil
	}
}

// labeled returns the parts of {"@type": label, "value": value}. value is nil for other nodes.
func (v *node) labeled() (label string, value *node) {
	if v == nil || len(v.items) != 2 || v.items[0].name != "@type" || v.items[0].shape != text {
		return "", nil
	}
	return v.items[0].text, v.member("value")
}

// pairWith returns, for each item of v, the position of the item of old that it replaces, or -1.
// Unchanged items are found wherever they have moved. The others are paired by name, or in order.
func (v *node) pairWith(old *node) []int {
	pairs := slices.Repeat([]int{-1}, len(v.items))
	if old == nil || old.shape != v.shape {
		return pairs
	}
	type key struct {
		name     string
		identity int
	}
	isTaken := make([]bool, len(old.items))
	for _, keyOf := range []func(*node) key{
		func(n *node) key { return key{n.name, n.identity} },
		func(n *node) key { return key{name: n.name} },
	} {
		free := map[key][]int{}
		for i, item := range old.items {
			if !isTaken[i] {
				free[keyOf(item)] = append(free[keyOf(item)], i)
			}
		}
		for i, item := range v.items {
			if list := free[keyOf(item)]; pairs[i] < 0 && len(list) > 0 {
				pairs[i], isTaken[list[0]], free[keyOf(item)] = list[0], true, list[1:]
			}
		}
	}
	return pairs
}

// parseInput is parse for a user's text.
func (p *parser) parseInput(source []byte) (*node, error) {
	v, err := p.parse(source)
	if err != nil {
		return nil, err
	}
	return v, recordjson.CheckText(source)
}

// parse parses a document.
func (p *parser) parse(source []byte) (*node, error) {
	const maxMemory, nodeMemory = 256 << 20, 128
	if len(source) > maxSize {
		return nil, errLarge
	}
	if !json.Valid(source) {
		err := json.Unmarshal(source, new(json.RawMessage))
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && bytes.ContainsRune(source, '\n') {
			err = fmt.Errorf("%w (line %d)", err, 1+bytes.Count(source[:syntax.Offset], []byte{'\n'}))
		}
		return nil, fmt.Errorf("the value is not valid JSON: %w", err)
	}
	limit := httpmemory.Scale(maxMemory) / nodeMemory
	p.source, p.at, p.left = string(source), 0, limit
	v := p.readValue()
	if p.left < 0 {
		return nil, fmt.Errorf("the value has more than %d fields and elements", limit)
	}
	return v, nil
}

// A parser allocates the nodes of documents, and reads them once they are known to be valid JSON.
type parser struct {
	source string
	at     int
	known  identities // can be nil
	left   int        // nodes that may still be allocated

	block []node  // the newest nodes. It never grows, because its elements have pointers to them
	items []*node // backs the items of nodes
	open  []*node // the items so far of the unfinished arrays and objects
}

// maxBlock is the largest number of nodes that are allocated together, or kept for another document.
const maxBlock = 1 << 10

// parsers has parsers for reuse, because nodes are most of what a write would otherwise allocate.
var parsers = sync.Pool{New: func() any { return new(parser) }}

// release returns a parser to parsers, which invalidates its nodes.
func (p *parser) release() {
	if cap(p.items)+cap(p.open) <= 4*maxBlock {
		clear(p.block) // these three refer to the source, which can be large
		clear(p.items)
		clear(p.open[:cap(p.open)])
		*p = parser{block: p.block[:0], items: p.items[:0], open: p.open[:0]}
		parsers.Put(p)
	}
}

func (p *parser) newNode() *node {
	if len(p.block) == cap(p.block) {
		p.block = make([]node, 0, min(2*cap(p.block)+1, maxBlock))
	}
	p.block, p.left = p.block[:len(p.block)+1], p.left-1
	return &p.block[len(p.block)-1]
}

// peek skips white space and separators.
func (p *parser) peek() byte {
	for c := p.source[p.at]; c <= ' ' || c == ',' || c == ':'; c = p.source[p.at] {
		p.at++
	}
	return p.source[p.at]
}

func (p *parser) readValue() *node {
	v := p.newNode()
	v.shape = shapeOf(p.peek())
	v.at = p.at
	switch v.shape {
	case text:
		v.text = p.readString()
	case array, object:
		first := len(p.open)
		for p.at++; p.peek() != ']' && p.peek() != '}'; {
			name := ""
			if v.shape == object {
				name = p.readString()
			}
			item := p.readValue()
			if p.left < 0 {
				return nil
			}
			item.name = name
			p.open = append(p.open, item)
		}
		start := len(p.items)
		p.items, p.open = append(p.items, p.open[first:]...), p.open[:first]
		v.items = slices.Clip(p.items[start:])
		p.at++
	default:
		for p.at < len(p.source) && !endsScalar(p.source[p.at]) {
			p.at++
		}
		v.text = p.source[v.at:p.at]
	}
	v.source = p.source[v.at:p.at]
	if p.known != nil {
		p.known.assign(v)
	}
	return v
}

func endsScalar(c byte) bool { return c <= ' ' || c == ',' || c == ']' || c == '}' }

func (p *parser) readString() string {
	start, hasEscape := p.at, false
	for p.at++; p.source[p.at] != '"'; p.at++ {
		if p.source[p.at] == '\\' {
			hasEscape = true
			p.at++
		}
	}
	p.at++
	if !hasEscape {
		return p.source[start+1 : p.at-1]
	}
	var s string
	_ = json.Unmarshal([]byte(p.source[start:p.at]), &s) // the JSON is valid
	return s
}
