package jsonschema

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// The limits of Confluent's registry for lists and objects inside each other, and for the digits of
// a number.
const (
	maxDepth  = 1000
	maxDigits = 1000
)

// reader reads a JSON text.
type reader struct {
	tokens *json.Decoder
	depth  int // of lists and objects around the next value
	// isRefused is set if the text may be JSON, but is over a limit.
	isRefused bool
}

// readJSON returns the first value of a text. Like Confluent's registry, it ignores what follows.
func readJSON(text string) (value, error) {
	r := &reader{tokens: json.NewDecoder(strings.NewReader(text))}
	r.tokens.UseNumber()
	v, err := r.readValue()
	if err == nil {
		return v, nil
	}
	at := r.tokens.InputOffset()
	// The error of the decoder for whole texts names the place of a syntax error better.
	var wrong *json.SyntaxError
	var any json.RawMessage
	if errors.As(json.Unmarshal([]byte(text), &any), &wrong) && !r.isRefused {
		err = wrong
		at = max(wrong.Offset-1, 0)
	}
	before := text[:min(int(at), len(text))]
	line := strings.Count(before, "\n") + 1
	column := len(before) - strings.LastIndexByte(before, '\n')
	return v, fmt.Errorf("Invalid JSON at line %d, column %d: %w", line, column, err)
}

func (r *reader) refuse(format string, args ...any) error {
	r.isRefused = true
	return fmt.Errorf(format, args...)
}

// readValue reads any value.
func (r *reader) readValue() (value, error) {
	token, err := r.tokens.Token()
	if err != nil {
		return value{}, err
	}
	switch token := token.(type) {
	case bool:
		if token {
			return value{kind: trueValue}, nil
		}
		return value{kind: falseValue}, nil
	case string:
		return value{kind: textValue, text: token}, nil
	case json.Number:
		if len(strings.Trim(string(token), "-.")) > maxDigits {
			return value{}, r.refuse("a number has more than %d digits", maxDigits)
		}
		number, kind, ok := formatNumber(string(token))
		if !ok {
			return value{}, r.refuse("the exponent of %s is too large", token)
		}
		return value{kind: kind, text: number}, nil
	case json.Delim:
		if r.depth == maxDepth {
			return value{}, r.refuse("lists and objects are nested deeper than %d levels", maxDepth)
		}
		r.depth++
		v, err := r.readItems(token)
		r.depth--
		return v, err
	}
	return value{}, nil // null
}

// readItems reads the rest of a list or an object.
func (r *reader) readItems(start json.Delim) (value, error) {
	v := value{kind: listValue}
	if start == '{' {
		v.kind = objectValue
	}
	for r.tokens.More() {
		name := ""
		if v.kind == objectValue {
			token, err := r.tokens.Token()
			if err != nil {
				return v, err
			}
			name, _ = token.(string)
		}
		item, err := r.readValue()
		if err != nil {
			return v, err
		}
		if v.kind == objectValue {
			v.set(name, item)
		} else {
			v.items = append(v.items, item)
		}
	}
	_, err := r.tokens.Token()
	return v, err
}
