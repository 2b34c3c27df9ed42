package readable

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"weir/schema"
	"weir/schema/serde"
)

type jsonFormat struct {
	source  string
	imports []schema.Import
	codec   func() (*serde.Codec, error)
}

func parseJSONSchema(source string, imports []schema.Import) *Schema {
	codec := sync.OnceValues(func() (*serde.Codec, error) {
		c, err := serde.NewCodec(schema.JSONSchema, source, imports)
		if err != nil {
			return nil, fmt.Errorf("the JSON Schema is invalid: %w", err)
		}
		return c, nil
	})
	return &Schema{types: []*Type{{format: &jsonFormat{source, imports, codec}}}}
}

var errNotJSON = errors.New("it is not JSON")

func (j *jsonFormat) show(payload []byte) ([]byte, error) {
	if bytes.IndexByte(payload, '\n') < 0 && bytes.IndexByte(payload, '\r') < 0 && json.Valid(payload) {
		return payload, nil
	}
	return j.showStandard(payload)
}

func (j *jsonFormat) showStandard(payload []byte) ([]byte, error) {
	var line bytes.Buffer
	if json.Compact(&line, payload) != nil {
		return nil, errNotJSON
	}
	return line.Bytes(), nil
}

func (j *jsonFormat) writeStandard(value []byte) ([]byte, error) {
	const prefixSize = 5
	codec, err := j.codec()
	if err != nil {
		return nil, err
	}
	data, err := codec.Encode(1, value)
	if err != nil {
		return nil, err
	}
	return data[prefixSize:], nil
}

func (j *jsonFormat) write(_ *writer, v, shown *node, original []byte) ([]byte, error) {
	codec, err := j.codec()
	if err != nil {
		return nil, err
	}
	if err := codec.ValidateParsed(v.plain()); err != nil {
		return nil, err
	}
	if shown == nil {
		return j.showStandard([]byte(v.source))
	}
	return slices.Concat(original[:shown.at], splice(nil, v, shown), original[shown.at+len(shown.source):]), nil
}

// splice appends v with the source text of whatever it has in common with old, which can be nil.
func splice(out []byte, v, old *node) []byte {
	switch {
	case v.equals(old):
		return append(out, old.source...)
	case v.shape != array && v.shape != object:
		return append(out, v.source...)
	case old != nil && old.shape == v.shape && slices.EqualFunc(v.items, old.items, func(a, b *node) bool { return a.name == b.name }):
		end := 0
		for i, item := range old.items {
			out = splice(append(out, old.source[end:item.at-old.at]...), v.items[i], item)
			end = item.at - old.at + len(item.source)
		}
		return append(out, old.source[end:]...)
	}
	out = append(out, v.source[0])
	for i, at := range v.pairWith(old) {
		if v.shape == object {
			out = appendName(out, v.items[i].name)
		} else {
			out = appendComma(out)
		}
		var replaced *node
		if at >= 0 {
			replaced = old.items[at]
		}
		out = splice(out, v.items[i], replaced)
	}
	return append(out, v.source[len(v.source)-1])
}
