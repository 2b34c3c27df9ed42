package recordjson

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
)

// listedHeader is a header that keeps its place and its bytes.
type listedHeader struct {
	Name        string
	Value       *string
	ValueBase64 []byte
}

// bytes returns the value of the header, nil for null.
func (h *listedHeader) bytes() []byte {
	if h.Value != nil {
		return []byte(*h.Value)
	}
	return h.ValueBase64
}

// Header is a header of a record. Value is nil for null.
type Header struct {
	Key   string
	Value []byte
}

var (
	errHeadersForm = errors.New(`headers: want an object, a list of alternating keys and values, or a list of objects ` +
		`with "key" and "value"`)
	errNoHeaderKey = errors.New("headers: a header has no key")
)

// readHeaders reads the field headers. It is an object, a list that alternates between keys and values like
// kcat's, or a list of objects like rpk's.
func (r *reader) readHeaders() {
	start := r.offset()
	r.headers, r.headersErr = r.headers[:0], nil
	switch {
	case r.enter('{'):
		r.readHeaderObject()
	case r.enter('['):
		r.readHeaderArray()
	case r.value().Kind() != 'n':
		r.headersErr = errHeadersForm
	}
	r.line.Headers = bytes.TrimLeft(r.text[start:r.offset()], ": \t\r\n")
}

func (r *reader) addHeader(key, value []byte) {
	r.headers = append(r.headers, Header{string(key), value})
}

// readHeaderText returns nil for null. ok is false unless the value is a string or null.
func (r *reader) readHeaderText() (text []byte, ok bool) {
	v := r.value()
	text, _ = r.unquote(v) // convert checks the escapes of all headers
	return text, text != nil || v.Kind() == 'n'
}

func (r *reader) readHeaderObject() {
	for r.more() {
		key := r.name()
		value, ok := r.readHeaderText()
		if !ok {
			r.headersErr = cmp.Or(r.headersErr, fmt.Errorf("headers: %s: want a string or null", key))
		}
		r.addHeader(key, value)
	}
}

// readHeaderArray reads both kinds of lists. Null fits either, as an object or a key that is missing.
func (r *reader) readHeaderArray() {
	isObjects, isPairs, lacksKey, count := true, true, false, 0
	for key := []byte(nil); r.more(); count++ {
		if r.enter('{') {
			key, value, ok := r.readKeyAndValue()
			isObjects, isPairs, lacksKey = isObjects && ok, false, lacksKey || key == nil
			r.addHeader(key, value)
			continue
		}
		text, ok := r.readHeaderText()
		isObjects, isPairs = isObjects && ok && text == nil, isPairs && ok
		if count%2 == 0 {
			key = text
		} else {
			r.addHeader(key, text)
		}
		lacksKey = lacksKey || key == nil
	}
	switch {
	case !isObjects && (!isPairs || count%2 != 0):
		r.headersErr = errHeadersForm
	case lacksKey:
		r.headersErr = errNoHeaderKey
	}
}

// readKeyAndValue reads the rest of a header's object. ok is false if it has anything else.
func (r *reader) readKeyAndValue() (key, value []byte, ok bool) {
	for ok = true; r.more(); {
		name := r.name()
		switch text, isText := r.readHeaderText(); {
		case isText && isName(name, "key"):
			key = text
		case isText && isName(name, "value"):
			value = text
		default:
			ok = false
		}
	}
	return key, value, ok
}

func (r *reader) readListedHeader(h *listedHeader) {
	if !r.enter('{') {
		r.reject(r.value(), "an object")
		return
	}
	for r.more() {
		switch name := r.name(); {
		case isName(name, "name"):
			readString(r, &h.Name)
		case isName(name, "value"):
			h.Value = r.readOptionalString()
		case isName(name, "valueBase64"):
			r.readBytes(&h.ValueBase64)
		default:
			r.skipUnknown(name)
		}
	}
}

// allHeaders returns the headers in their order, given the contents of the field headers. An edit of that field
// changes the headers of the HeaderList: it has the last value of each name, as text.
func (l *line) allHeaders(simple []Header) []Header {
	if l.HeaderList == nil {
		return simple
	}
	if l.Headers == nil && l.Offset != nil { // a printed record has both fields, so an edit has deleted the headers
		return nil
	}
	last := map[string]int{}
	for i, h := range l.HeaderList {
		last[h.Name] = i
	}
	edited := map[string][]byte{}
	for _, h := range simple {
		edited[h.Key] = h.Value
	}
	var all []Header
	for i := range l.HeaderList {
		h := &l.HeaderList[i]
		value := h.bytes()
		if l.Headers != nil {
			text, ok := edited[h.Name]
			if !ok {
				continue
			}
			if i == last[h.Name] && string(text) != string([]rune(string(value))) {
				value = text
			}
		}
		all = append(all, Header{h.Name, value})
	}
	for _, h := range simple {
		if _, listed := last[h.Key]; !listed {
			all = append(all, h)
		}
	}
	return all
}
