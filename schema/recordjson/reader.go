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
	line line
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

// read replaces the line and the findings.
func (r *reader) read(text []byte) {
	r.reset(text)
	r.line, r.findings = line{}, findings{headers: r.headers[:0]}
	if !r.enter('{') {
		if v := r.value(); v.Kind() != 'n' {
			r.noteMistyped(errNotObject(kindName(v)))
		}
		return
	}
	for r.more() {
		r.readField(r.name())
	}
}

func (r *reader) readField(name []byte) {
	switch l := &r.line; string(name) {
	case "partition":
		l.Partition = readInteger[int32](r)
	case "key":
		l.Key = r.value()
	case "value":
		l.Value = r.value()
	case "headers":
		r.readHeaders()
	case "topic":
		l.Topic = r.readOptionalString()
	case "offset":
		l.Offset = readInteger[int64](r)
	case "time":
		l.Time = r.value()
	case "keyBase64":
		l.KeyBase64 = r.readOptionalString()
	case "valueBase64":
		l.ValueBase64 = r.readOptionalString()
	case "headerList":
		readList(r, &l.HeaderList, r.readListedHeader)
	case "keySchema":
		updateInteger(r, &l.KeySchema)
	case "valueSchema":
		updateInteger(r, &l.ValueSchema)
	case "keySchemaGuid":
		readString(r, &l.KeySchemaGUID)
	case "valueSchemaGuid":
		readString(r, &l.ValueSchemaGUID)
	case "keyMessage":
		readString(r, &l.KeyMessage)
	case "valueMessage":
		readString(r, &l.ValueMessage)
	case "keySchemaIn":
		readString(r, &l.KeySchemaIn)
	case "valueSchemaIn":
		readString(r, &l.ValueSchemaIn)
	case "keyFormat":
		readString(r, &l.KeyFormat)
	case "valueFormat":
		readString(r, &l.ValueFormat)
	case "form":
		readString(r, &l.Form)
	case "decoded":
		l.Decoded = r.value()
	case "decodedSum":
		readString(r, &l.DecodedSum)
	case "timestamp":
		l.Timestamp = r.value()
	case "key_base64":
		l.KeyUnderscored = r.readOptionalString()
	case "value_base64":
		l.ValueUnderscored = r.readOptionalString()
	case "payload":
		l.Payload = r.value()
	case "ts":
		l.TS = r.value()
	case "tstype":
		l.TSType = r.readOptionalString()
	case "broker":
		l.Broker = readInteger[int32](r)
	default:
		if i := slices.IndexFunc(knownFields, func(known string) bool { return isName(name, known) }); i >= 0 {
			r.readField([]byte(knownFields[i]))
			return
		}
		r.unknown = append(r.unknown, string(name))
		r.skipUnknown(name)
	}
}

var knownFields = func() (names []string) {
	for field := range reflect.TypeFor[line]().Fields() {
		names = append(names, field.Tag.Get("json"))
	}
	return names
}()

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
	text, _ := r.unquote(v) // with U+FFFD for an unpaired surrogate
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

// updateInteger leaves to unchanged for null.
func updateInteger[T byte | int32](r *reader, to *T) {
	if n := readInteger[T](r); n != nil {
		*to = *n
	}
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
		readList(r, to, func(b *byte) { updateInteger(r, b) })
		return
	}
	v := r.value()
	if *to = nil; v.Kind() == 'n' {
		return
	}
	text, _ := r.unquote(v) // U+FFFD is not Base64 either
	data, err := r.decode(base64.StdEncoding.AppendDecode, text)
	if *to = data; text == nil || err != nil {
		r.noteMistyped(errNotBase64(r.path()))
	}
}
