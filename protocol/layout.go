package protocol

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
)

// Before kmsg decodes a message from outside, the message is checked against its layout. kmsg
// trusts an array length if that many bytes are left, and allocates up to 200 bytes for each
// element. It trusts any number of tagged fields. The check finds all invalid lengths without
// allocating, and adds up what the decoder will allocate.
//
// A body of n bytes is refused if decoding it would allocate more than decodeFactor*n + decodeFloor
// bytes. The densest requests of real clients (Metadata for topics with one-letter names) need 16
// times their size.
const (
	decodeFactor = 16
	decodeFloor  = 64 << 10
)

// MaxDecoded is a second limit, for requests of any size. Records and other byte fields do not
// count, as they stay in the frame. The limit allows a Fetch request for 180,000 partitions, which
// is many times what a broker leads.
const MaxDecoded = 16 << 20

// What the decoder allocates for the unknown tagged fields of a struct: a map, and more from the
// ninth field on.
const (
	tagMapCost = 320
	tagCost    = 160
)

type wireKind uint8

const (
	wireFixed  wireKind = iota // width bytes
	wireString                 // 16-bit length, or a uvarint of the length plus 1
	wireBytes                  // 32-bit length, or a uvarint of the length plus 1
	// Length like wireBytes; elements of layout elem, which take size bytes in memory.
	wireArray
	wireStruct
)

// wireField is a field of a message. Fields are in the order in which they are encoded.
type wireField struct {
	kind     wireKind
	width    uint8
	min, max int16 // versions that contain the field
	nullFrom int16 // the first version in which the field is nullable
	tag      uint32
	size     int32
	elem     *layout
}

// layout describes the encoding of a struct.
type layout struct {
	fields []wireField
	tagged []wireField
	bare   bool // the element of an array of primitives, which has no tagged fields
}

var (
	layouts = layoutTable{
		texts:  layoutTexts[:],
		parsed: make([]atomic.Pointer[layout], len(layoutTexts)),
	}
	responseLayouts = layoutTable{
		texts:  responseTexts[:],
		parsed: make([]atomic.Pointer[layout], len(responseTexts)),
	}
)

// layoutTable has a layout for each API key. The first message of a key parses the layout, because
// a program that starts needs few of them.
type layoutTable struct {
	texts  []string
	parsed []atomic.Pointer[layout]
}

func (t *layoutTable) layoutFor(key int16) *layout {
	if l := t.parsed[key].Load(); l != nil {
		return l
	}
	words := strings.Fields(t.texts[key])
	l := parseLayout(&words)
	t.parsed[key].Store(l)
	return l
}

// parseLayout parses words up to the end of a struct. The words are:
//
//	1 2 4 8 16   a value of this many bytes
//	s S b B      a string, bytes; upper case means nullable
//	[n ... ]     an array of structs of n bytes in memory; [n = w ] an array of the primitive w
//	?3[ ... ]    an array that is nullable from version 3 on
//	{ ... }      a struct; ?{ ... } a nullable struct, after a byte that is -1 for null
//	#7           the next word is tagged field 7
//
// A suffix such as :3+ or :3-5 names the versions that contain the field.
func parseLayout(words *[]string) *layout {
	l := new(layout)
	tag := int64(-1)
	for len(*words) > 0 {
		word := (*words)[0]
		if word[0] == ']' || word[0] == '}' {
			return l
		}
		*words = (*words)[1:]
		switch {
		case word == "=":
			l.bare = true
		case word[0] == '#':
			tag, _ = strconv.ParseInt(word[1:], 10, 32)
		default:
			f := parseField(word, words)
			if tag >= 0 {
				f.tag = uint32(tag)
				l.tagged = append(l.tagged, f)
			} else {
				l.fields = append(l.fields, f)
			}
			tag = -1
		}
	}
	return l
}

func parseField(word string, words *[]string) wireField {
	f := wireField{max: math.MaxInt16, nullFrom: math.MaxInt16}
	kind, versions, _ := strings.Cut(word, ":")
	if null, ok := strings.CutPrefix(kind, "?"); ok {
		at := strings.IndexAny(null, "[{")
		from, _ := strconv.Atoi("0" + null[:at])
		f.nullFrom = int16(from)
		kind = null[at:]
	}
	switch kind[0] {
	case 's', 'b', 'S', 'B':
		f.kind = map[byte]wireKind{
			's': wireString,
			'S': wireString,
			'b': wireBytes,
			'B': wireBytes,
		}[kind[0]]
		if kind[0] < 'a' {
			f.nullFrom = 0
		}
	case '[', '{':
		f.kind = wireStruct
		if kind[0] == '[' {
			f.kind = wireArray
			size, _ := strconv.Atoi(kind[1:])
			f.size = int32(size)
		}
		f.elem = parseLayout(words)
		_, versions, _ = strings.Cut((*words)[0], ":")
		*words = (*words)[1:]
	default:
		width, _ := strconv.Atoi(kind)
		f.width = uint8(width)
	}
	if versions != "" {
		first, last, ok := strings.Cut(strings.TrimSuffix(versions, "+"), "-")
		n, _ := strconv.Atoi(first)
		f.min = int16(n)
		if ok {
			n, _ = strconv.Atoi(last)
			f.max = int16(n)
		}
	}
	return f
}

// bodyCheck checks a message body in a single pass.
type bodyCheck struct {
	reader
	version   int16
	flexible  bool
	cost      int // bytes that the decoder will allocate
	limit     int
	tooCostly bool // cost exceeds limit
}

// checkBody checks the body of a request and returns an upper bound for what decoding it will
// allocate. Errors wrap ErrMalformed. Like Kafka, it ignores data after the last field.
func checkBody(key, version int16, body []byte) (cost int, err error) {
	return checkLayout(layouts.layoutFor(key), key, version, body, MaxDecoded)
}

func checkLayout(l *layout, key, version int16, body []byte, most int) (cost int, err error) {
	w := bodyCheck{reader: reader{b: body}, version: version, flexible: Flexible(key, version)}
	w.limit = min(decodeFactor*len(body)+decodeFloor, most)
	w.checkStruct(l)
	switch {
	case w.tooCostly:
		return 0, fmt.Errorf("%w: decoding the body of %d bytes would take more than %d bytes",
			ErrMalformed, len(body), w.limit)
	case w.bad:
		return 0, fmt.Errorf("%w: the body of %d bytes contains an invalid length", ErrMalformed,
			len(body))
	}
	return w.cost, nil
}

func (w *bodyCheck) addCost(n int) {
	if w.cost += n; w.cost > w.limit {
		w.tooCostly = true
		w.fail()
	}
}

func (w *bodyCheck) checkStruct(l *layout) {
	w.checkUntagged(l)
	if w.flexible && !l.bare && !w.bad {
		w.checkTags(l.tagged)
	}
}

// checkUntagged checks the fields before the tagged fields.
func (w *bodyCheck) checkUntagged(l *layout) {
	for i := range l.fields {
		f := &l.fields[i]
		if w.version < f.min || w.version > f.max {
			continue
		}
		w.checkField(f)
		if w.bad {
			return
		}
	}
}

func (w *bodyCheck) checkField(f *wireField) {
	switch f.kind {
	case wireFixed:
		w.skip(uint64(f.width))
	case wireString:
		n := w.readLength(f, 2)
		if n > MaxString {
			w.fail()
			return
		}
		w.skip(uint64(n))
		w.addCost(n + 24) // the string, and a header if it is nullable
	case wireBytes:
		w.skip(uint64(w.readLength(f, 4)))
	case wireArray:
		w.checkArray(f)
	case wireStruct:
		if f.nullFrom <= w.version {
			if len(w.b) == 0 {
				w.fail()
				return
			}
			null := int8(w.b[0]) == -1
			w.b = w.b[1:]
			if null {
				return
			}
			w.addCost(256) // more than the size of any nullable struct
		}
		w.checkStruct(f.elem)
	}
}

// readLength reads a length; null counts as 0. It fails if the length exceeds the remaining data,
// or if the field is null but not nullable.
func (w *bodyCheck) readLength(f *wireField, width int) int {
	var n int64
	switch {
	case w.flexible:
		n = int64(w.uvarint()) - 1
	case width == 2:
		n = int64(w.int16())
	default:
		n = int64(w.int32())
	}
	switch {
	case w.bad:
		return 0
	case n < 0:
		if w.version < f.nullFrom {
			w.fail()
		}
		return 0
	case n > int64(len(w.b)):
		w.fail()
		return 0
	}
	return int(n)
}

func (w *bodyCheck) checkArray(f *wireField) {
	n := w.readLength(f, 4)
	if n == 0 {
		return
	}
	w.addCost(n * int(f.size) / 4 * 5) // rounded up to a size class of the allocator
	if e := f.elem; e.bare && e.fields[0].kind == wireFixed {
		w.skip(uint64(n) * uint64(e.fields[0].width))
		return
	}
	for ; n > 0 && !w.bad; n-- {
		w.checkStruct(f.elem)
	}
}

// checkTags checks the tagged fields of a struct. A known field must have exactly the size that is
// given.
func (w *bodyCheck) checkTags(known []wireField) {
	unknown := 0
	for n := w.uvarint(); n > 0 && !w.bad; n-- {
		tag, size := w.uvarint(), w.uvarint()
		if w.bad || uint64(size) > uint64(len(w.b)) {
			w.fail()
			return
		}
		rest := w.b[size:]
		w.b = w.b[:size]
		var f *wireField
		for i := range known {
			if known[i].tag == tag {
				f = &known[i]
			}
		}
		if f == nil {
			unknown++
			if unknown == 1 {
				w.addCost(tagMapCost)
			} else if unknown > 8 {
				w.addCost(tagCost)
			}
		} else {
			w.checkField(f)
			if len(w.b) != 0 {
				w.fail()
			}
		}
		if w.bad {
			return
		}
		w.b = rest
	}
}
