package recordjson

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"weir/schema/serializer"
)

// reader fills a line in one pass over its text, by the rules of encoding/json:
//
//  1. The case of a name does not matter.
//  2. The last of several fields with one name counts. Null clears only a pointer or a list.
//  3. A syntax error takes precedence over all others. So the reader notes the other problems, and continues.
//
// The raw fields of the line are parts of the text.
type reader struct {
	tokens
	line   line
	fields map[string]any // pointers to the fields of line, by name
	findings
}

// findings is what a reader has noted beside the line.
type findings struct {
	headers    []Header // of line.Headers
	headersErr error
	unknown    []string // the names of unknown fields, other than a header's
	mistyped   error    // for the first value of a wrong type
	first      error    // for the first such value or unknown field, also in a header
}

var readers = sync.Pool{New: func() any {
	r := &reader{fields: map[string]any{}}
	for field, value := range reflect.ValueOf(&r.line).Elem().Fields() {
		r.fields[field.Tag.Get("json")] = value.Addr().Interface()
	}
	return r
}}

// read replaces the line and the findings.
func (r *reader) read(text []byte) {
	r.reset(text)
	r.line, r.findings = line{}, findings{}
	if !r.enter('{') {
		if v := r.value(); v.Kind() != 'n' {
			r.noteMistyped(errNotObject(kindName(v)))
		}
		return
	}
	for r.more() {
		name := r.name()
		switch to := r.field(name).(type) {
		case *json.RawMessage:
			if to == &r.line.Headers {
				r.readHeaders()
			} else {
				*to = r.value()
			}
		case *string:
			readString(r, to)
		case *serializer.Format:
			readString(r, to)
		case **string:
			*to = r.readOptionalString()
		case *int32:
			if n := readInteger[int32](r); n != nil {
				*to = *n
			}
		case **int32:
			*to = readInteger[int32](r)
		case **int64:
			*to = readInteger[int64](r)
		case *[]listedHeader:
			readList(r, to, r.readListedHeader)
		default:
			r.unknown = append(r.unknown, string(name))
			r.skipUnknown(name)
		}
	}
}

// field returns a pointer to the field of the line with this name, or nil.
func (r *reader) field(name []byte) any {
	if to, ok := r.fields[string(name)]; ok {
		return to
	}
	for known, to := range r.fields {
		if isName(name, known) {
			return to
		}
	}
	return nil
}

func isName(name []byte, known string) bool { return bytes.EqualFold(name, []byte(known)) }

// isAlone reports whether the text is exactly one JSON value.
func (r *reader) isAlone() bool {
	return r.err == nil && len(bytes.TrimLeft(r.text[r.offset():], " \t\r\n")) == 0
}

// verdict returns why the text is not a line, or else the value of Record.Unknown.
func (r *reader) verdict() (unknown string, err error) {
	switch {
	case r.err != nil: // worded like the syntax errors of Splitter and of the other files of fixtures
		return "", cmp.Or(Decode(r.text, new(json.RawMessage)), r.err)
	case r.first == nil:
		return "", checkEnd(r.text[r.offset():])
	case !r.isAlone():
		return "", r.first
	}
	slices.Sort(r.unknown)
	var names []string
	for _, name := range slices.Compact(r.unknown) {
		if err := rejectedFields[name]; err != nil {
			return "", err
		}
		names = append(names, strconv.Quote(name))
	}
	switch {
	case r.mistyped != nil:
		return "", r.mistyped
	case len(names) == 0: // a field of a header
		return r.first.Error(), nil
	case len(names) == 1:
		return "unknown field " + names[0], nil
	}
	return "unknown fields " + strings.Join(names, ", "), nil
}

func (r *reader) skipUnknown(name []byte) {
	if r.value(); r.first == nil {
		r.first = errors.New("unknown field " + strconv.Quote(string(name)))
	}
}

func (r *reader) noteMistyped(err error) {
	r.mistyped, r.first = cmp.Or(r.mistyped, err), cmp.Or(r.first, err)
}

// path names the value that was just read, as in headerList.0.name.
func (r *reader) path() string {
	return strings.Join(slices.Collect(r.decoder.StackPointer().Tokens()), ".")
}

// reject notes that the value that was just read is not of the wanted type, unless it is null.
func (r *reader) reject(v jsontext.Value, want string) {
	if v.Kind() != 'n' {
		r.noteMistyped(errMistyped(r.path(), want, kindName(v)))
	}
}

func kindName(v jsontext.Value) string {
	switch v.Kind() {
	case '{':
		return "object"
	case '[':
		return "array"
	case 't', 'f':
		return "bool"
	}
	return v.Kind().String()
}

// readString leaves to unchanged, and returns false, unless the value is a string.
func readString[T ~string](r *reader, to *T) bool {
	v := r.value()
	text, _ := unquote(v) // with U+FFFD for an unpaired surrogate
	if text == nil {
		r.reject(v, "a string")
		return false
	}
	*to = T(text)
	return true
}

func (r *reader) readOptionalString() *string {
	if text := ""; readString(r, &text) {
		return new(text)
	}
	return nil
}

// readInteger returns nil unless the value is an integer that fits T.
func readInteger[T byte | int32 | int64](r *reader) *T {
	v, want := r.value(), jsonKind(reflect.TypeFor[T]().Kind())
	if v.Kind() != '0' {
		r.reject(v, want)
		return nil
	}
	n, err := strconv.ParseInt(string(v), 10, 64)
	isUnsigned := ^T(0) > 0
	if err != nil || int64(T(n)) != n || isUnsigned && v[0] == '-' {
		r.noteMistyped(errMistyped(r.path(), want, "number "+string(v)))
		return nil
	}
	return new(T(n))
}

// readList reads into the elements that an earlier field of this name has left.
func readList[T any](r *reader, to *[]T, readElement func(*T)) {
	if !r.enter('[') {
		*to = nil
		r.reject(r.value(), "a list")
		return
	}
	list := (*to)[:0]
	for n := 0; r.more(); n++ {
		list = slices.Grow(list, 1)[:n+1]
		readElement(&list[n])
	}
	if *to = list; len(list) == 0 {
		*to = []T{}
	}
}

// readBytes reads a string in Base64, or a list of numbers.
func (r *reader) readBytes(to *[]byte) {
	if r.decoder.PeekKind() == '[' {
		readList(r, to, func(b *byte) {
			if n := readInteger[byte](r); n != nil {
				*b = *n
			}
		})
		return
	}
	v := r.value()
	if *to = nil; v.Kind() == 'n' {
		return
	}
	text, _ := unquote(v) // U+FFFD is not Base64 either
	data, err := base64.StdEncoding.AppendDecode([]byte{}, text)
	if *to = data; text == nil || err != nil {
		r.noteMistyped(errNotBase64(r.path()))
	}
}
