package recordjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file is the reference for the reader: it decodes the same fields with encoding/json, in several passes.

func decodeLine(text []byte) (l line, unknown string, err error) {
	if strictErr := Decode(text, &l); strictErr != nil {
		unknown, err = decodeKnown(text, &l, strictErr)
	}
	return l, unknown, err
}

// decodeKnown decodes an object that Decode has rejected, if unknown fields are its only problem.
func decodeKnown(text []byte, l *line, strictErr error) (unknown string, err error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil {
		return "", strictErr
	}
	for name := range fields {
		if err := rejectedFields[name]; err != nil {
			return "", err
		}
	}
	*l = line{}
	if err := json.Unmarshal(text, l); err != nil {
		return "", explain(err)
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.ContainsFunc(knownFields, func(known string) bool { return strings.EqualFold(known, name) }) {
			names = append(names, strconv.Quote(name))
		}
	}
	switch len(names) {
	case 0: // a field of a header
		return strictErr.Error(), nil
	case 1:
		return "unknown field " + names[0], nil
	}
	return "unknown fields " + strings.Join(names, ", "), nil
}

func decodeHeaders(raw json.RawMessage) ([]Header, error) {
	if raw == nil {
		return nil, nil
	}
	var objects []struct{ Key, Value *string }
	if raw[0] == '[' && Decode(raw, &objects) == nil {
		var all []Header
		for _, h := range objects {
			if h.Key == nil {
				return nil, errors.New("headers: a header has no key")
			}
			all = append(all, newHeader(*h.Key, h.Value))
		}
		return all, nil
	}
	var pairs []*string
	if json.Unmarshal(raw, &pairs) == nil && len(pairs)%2 == 0 {
		var all []Header
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i] == nil {
				return nil, errors.New("headers: a header has no key")
			}
			all = append(all, newHeader(*pairs[i], pairs[i+1]))
		}
		return all, nil
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return nil, errors.New(`headers: want an object, a list of alternating keys and values, or a list of objects ` +
			`with "key" and "value"`)
	}
	var all []Header
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return nil, err
		}
		var value *string
		if err := d.Decode(&value); err != nil {
			return nil, fmt.Errorf("headers: %v: want a string or null", key)
		}
		all = append(all, newHeader(key.(string), value))
	}
	return all, nil
}

func newHeader(key string, value *string) Header {
	if value == nil {
		return Header{Key: key}
	}
	return Header{key, []byte(*value)}
}
