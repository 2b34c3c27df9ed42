package v2

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/records"
)

// encoder converts a key or a value of a request to the bytes of a record.
type encoder func(value json.RawMessage) ([]byte, error)

// decoder converts the key or the value of a record to a value that becomes JSON.
type decoder func(r *kgo.Record, p records.Part) (any, error)

func isNull(value json.RawMessage) bool {
	return len(value) == 0 || string(bytes.TrimSpace(value)) == "null"
}

// encodeBinary decodes base64. As in Java, the equals signs at the end may be missing.
func encodeBinary(value json.RawMessage) ([]byte, error) {
	var text string
	if err := json.Unmarshal(value, &text); err != nil {
		return nil, fmt.Errorf("%.100s is not a base64 string", value)
	}
	data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil, fmt.Errorf("%.100s is not a valid base64 string: %w", value, err)
	}
	return data, nil
}

// decodeBinary leaves it to recordList to write bytes as base64.
func decodeBinary(r *kgo.Record, p records.Part) (any, error) { return p.Of(r), nil }

// encodeJSON only removes spaces, so that numbers keep all their digits.
func encodeJSON(value json.RawMessage) ([]byte, error) {
	var out bytes.Buffer
	err := json.Compact(&out, value)
	return out.Bytes(), err
}

// isCompact reports whether valid JSON has no spaces outside of its strings. Most programs write
// such JSON, and it needs no copy.
func isCompact(valid []byte) bool {
	inString := false
	for i := 0; i < len(valid); i++ {
		switch c := valid[i]; {
		case c == '\\':
			i++ // the next character is part of the string
		case c == '"':
			inString = !inString
		case c <= ' ' && !inString:
			return false
		}
	}
	return true
}

func decodeJSON(r *kgo.Record, p records.Part) (any, error) {
	data := p.Of(r)
	if !utf8.Valid(data) {
		return nil, errors.New("the text is not in UTF-8")
	}
	return compactJSON(data)
}

// compactJSON returns JSON without spaces, or an error if the text is no JSON.
func compactJSON(text []byte) (any, error) {
	if isCompact(text) && json.Valid(text) {
		return json.RawMessage(text), nil
	}
	out := bytes.NewBuffer(make([]byte, 0, len(text))) // a value can be large
	if err := json.Compact(out, text); err != nil {
		return nil, err
	}
	return json.RawMessage(out.Bytes()), nil
}
