package recordjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"weir/internal/text/textfile"
	"weir/schema/serializer"
)

// Record is a parsed record.
type Record struct {
	Topic      *string
	Partition  *int32
	Key, Value Data
	Timestamp  int64 // in milliseconds since 1970
	HasTime    bool
	Headers    []Header
	// HeadersUnordered is set if the headers were a JSON object. They are in the order of the text.
	HeadersUnordered bool
	// Unknown names the fields that were ignored, as in `unknown field "id"`, or is "".
	Unknown string
	// Form describes the JSON to encode: Readable, Standard, or "" if the line does not say.
	Form string
	// Decoded is the readable copy of the value in a download, or nil if its checksum shows that it is
	// unedited. Edited is false if there is no checksum.
	Decoded json.RawMessage
	Edited  bool
	Forced  bool // see ForcedSum
}

// Data is a key or a value.
type Data struct {
	Bytes  []byte            // nil for null
	JSON   json.RawMessage   // as it was written; nil for null, for Base64, and with a Format
	Format serializer.Format // that has converted the JSON to Bytes, or ""
	// Encode says that JSON has to be encoded with Schema, and that Bytes must not be written.
	Encode bool
	Schema Schema
	// Verbatim says that Bytes is encoded already, because the line has its decoded copy.
	Verbatim bool
}

// ErrNotRecord is the error for an object without a known field. It is probably a plain value.
var ErrNotRecord = errors.New(`the object has no record field, such as "key" or "value"`)

// ErrNoValue is the error for an object that has unknown fields and no value.
var ErrNoValue = errors.New(`there is no "value": correct the name, or add "value": null for a tombstone`)

// Parse parses a value that Splitter has returned. Unknown fields are an error if the record has no
// value: the value may be in one of them, and a null value deletes its key from a compacted topic.
//
// The record shares no memory with the text.
func Parse(text []byte) (Record, error) {
	r, err := new(Parser).Parse(bytes.Clone(text))
	return *r, err
}

// Parser parses many records with few allocations. The zero Parser is ready for use.
type Parser struct {
	in     reader
	record Record
}

// Parse is like the function Parse, but the record and its slices are valid only until the next call, and only
// while the text is unchanged.
func (p *Parser) Parse(text []byte) (*Record, error) {
	p.record = Record{}
	if err := checkEncoding(text); err != nil {
		return &p.record, p.parseBytes(text, err)
	}
	p.in.read(text)
	return &p.record, p.convert()
}

// HasValueField reports whether the last record has a field for the value, even if it is null.
func (p *Parser) HasValueField() bool { return p.in.line.hasValue() }

// checkEncoding returns a textfile.InvalidError if a value is not text.
func checkEncoding(text []byte) error {
	_, err := textfile.Mark(nil).Decode(text, true)
	return err
}

// convert fills the record from the line that was just read.
func (p *Parser) convert() (err error) {
	r, in, l, text := &p.record, &p.in, &p.in.line, p.in.text
	if r.Unknown, err = in.verdict(); err != nil {
		return err
	}
	if err := l.checkKcat(); err != nil {
		return err
	}
	if l.Decoded != nil && !l.hasValue() {
		r.Unknown = `unknown field "decoded"`
	}
	switch {
	case l.hasValue():
	case reflect.ValueOf(l).Elem().IsZero() && r.Unknown != "":
		return fmt.Errorf("%s: %w", r.Unknown, ErrNotRecord)
	case string(text) == "null" || len(bytes.Trim(text, "{} \t")) == 0:
		return ErrNotRecord
	case r.Unknown != "":
		return fmt.Errorf("%s, and %w", r.Unknown, ErrNoValue)
	}
	r.Topic, r.Partition = l.Topic, l.Partition
	if r.Key, err = in.content("key", first(l.Key), l.KeyBase64, l.KeyUnderscored); err != nil {
		return err
	}
	r.Value, err = in.content("value", first(l.Value, l.Payload), l.ValueBase64, l.ValueUnderscored)
	if err != nil {
		return err
	}
	if err := l.addSchemas(r); err != nil {
		return err
	}
	if r.Timestamp, r.HasTime, err = in.unixMs(); err != nil {
		return err
	}
	if l.HeaderList != nil { // decoded already, so the whole text is checked
		if err := checkEscapes(text); err != nil {
			return err
		}
	}
	r.HeadersUnordered = l.HeaderList == nil && bytes.HasPrefix(l.Headers, []byte("{"))
	if err := checkEscapes(l.Headers); err != nil {
		return fmt.Errorf("headers: %w", err)
	}
	if in.headersErr != nil {
		return in.headersErr
	}
	r.Headers = l.allHeaders(in.headers)
	return nil
}

// Decode decodes one JSON object into a struct. Unknown fields are an error. Errors name no Go
// types.
func Decode(text []byte, to any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(to); err != nil {
		return explain(err)
	}
	return checkEnd(text[d.InputOffset():])
}

// checkEnd rejects anything but white space after a line's value.
func checkEnd(rest []byte) error {
	if len(bytes.TrimSpace(rest)) > 0 {
		return errors.New("there is more than one JSON object on this line")
	}
	return nil
}

func explain(err error) error {
	mistyped, ok := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case ok && mistyped.Type == reflect.TypeFor[[]byte]():
		return errNotBase64(mistyped.Field)
	case ok && mistyped.Field != "":
		return errMistyped(mistyped.Field, jsonKind(mistyped.Type.Kind()), mistyped.Value)
	case ok:
		return errNotObject(mistyped.Value)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the JSON object does not end on this line")
	}
	return errors.New(strings.TrimPrefix(err.Error(), "json: "))
}

func errMistyped(field, want, got string) error {
	return fmt.Errorf("%s: want %s, not a JSON %s", field, want, got)
}

func errNotBase64(field string) error { return fmt.Errorf("%s: want a string in Base64", field) }

func errNotObject(got string) error {
	return fmt.Errorf("want a JSON object on each line, not a JSON %s", got)
}

func jsonKind(kind reflect.Kind) string {
	switch {
	case kind >= reflect.Int && kind <= reflect.Int64:
		return "an integer"
	case kind == reflect.Slice:
		return "a list"
	case kind == reflect.Map || kind == reflect.Struct:
		return "an object"
	}
	return "a " + kind.String()
}

// CheckText rejects JSON in which encoding/json would replace something with U+FFFD.
func CheckText(text []byte) error {
	if !utf8.Valid(text) {
		return textfile.ErrNotUTF8
	}
	return checkEscapes(text)
}

// checkEscapes rejects half a surrogate pair in valid JSON, which encoding/json turns into U+FFFD.
func checkEscapes(text []byte) error {
	if !bytes.Contains(text, []byte(`\u`)) {
		return nil
	}
	escape := func(at int) rune {
		if at+6 > len(text) || text[at] != '\\' || text[at+1] != 'u' {
			return 0
		}
		n, _ := strconv.ParseUint(string(text[at+2:at+6]), 16, 16) // the JSON is valid
		return rune(n)
	}
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			continue
		}
		if r := escape(i); utf16.IsSurrogate(r) {
			if utf16.DecodeRune(r, escape(i+6)) == utf8.RuneError {
				return fmt.Errorf("%s is an unpaired surrogate: write bytes that are not text as Base64", text[i:i+6])
			}
			i += 6
		}
		i++
	}
	return nil
}
