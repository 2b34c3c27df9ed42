package recordjson

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
)

// tokens reads JSON in memory without copying it. The slices that it returns are valid until the next reset. After
// a syntax error, every value is null and every object or array has ended, so a caller checks err once, at the end.
type tokens struct {
	decoder jsontext.Decoder
	input   bytes.Buffer // the one reader that a Decoder does not copy from
	text    []byte
	scratch []byte // has the bytes that were decoded since the last reset
	err     error
}

// Unpaired surrogates count as invalid UTF-8. They are rejected only where they would change a record.
var syntax = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

var null = jsontext.Value("null")

func (t *tokens) reset(text []byte) {
	t.input, t.text, t.scratch, t.err = *bytes.NewBuffer(text), text, t.scratch[:0], nil
	t.decoder.Reset(&t.input, syntax...)
}

// value returns the next value, or the next name of an object, as a part of the text.
func (t *tokens) value() (v jsontext.Value) {
	if t.err == nil {
		v, t.err = t.decoder.ReadValue()
	}
	if t.err != nil {
		return null
	}
	return v
}

// name returns the next name of an object.
func (t *tokens) name() []byte {
	name, _ := t.unquote(t.value()) // with U+FFFD for an unpaired surrogate
	return name
}

// enter begins the next value if it is of this kind: an object or an array.
func (t *tokens) enter(kind jsontext.Kind) bool {
	if t.err != nil || t.decoder.PeekKind() != kind {
		return false
	}
	_, t.err = t.decoder.ReadToken()
	return true
}

// more reports whether the entered object or array continues. Otherwise, it leaves it.
func (t *tokens) more() bool {
	if t.err != nil {
		return false
	}
	if kind := t.decoder.PeekKind(); kind != '}' && kind != ']' {
		return true
	}
	_, t.err = t.decoder.ReadToken()
	return false
}

// offset returns the length of the text that has been read.
func (t *tokens) offset() int { return int(t.decoder.InputOffset()) }

// unquote returns the characters of a valid JSON value, or nil if it is not a string. It fails for an unpaired
// surrogate, which it replaces with U+FFFD.
func (t *tokens) unquote(v jsontext.Value) ([]byte, error) {
	switch end := len(v) - 1; {
	case v[0] != '"':
		return nil, nil
	case bytes.IndexByte(v, '\\') < 0:
		return v[1:end:end], nil
	}
	return t.decode(jsontext.AppendUnquote, v)
}

// decode returns what a function appends for a text. It is not nil, even if it is empty.
func (t *tokens) decode(appendDecoded func(out, text []byte) ([]byte, error), text []byte) (_ []byte, err error) {
	start := len(t.scratch)
	t.scratch, err = appendDecoded(slices.Grow(t.scratch, 1), text)
	return slices.Clip(t.scratch[start:]), err
}
