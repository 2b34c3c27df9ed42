package registry

import (
	"bytes"
	"encoding/json"
	"slices"

	"weir/registry/avro"
	"weir/registry/serde"
)

// Codec is a serde.Codec that also accepts the values of Avro unions as the console shows them:
// "tea" for {"string": "tea"}.
type Codec struct {
	*serde.Codec
	avro *avro.Type // nil for other formats
}

// Encode is like serde.Codec.Encode.
func (c *Codec) Encode(id int32, text []byte) ([]byte, error) {
	return c.withBranches(text, func(text []byte) ([]byte, error) { return c.Codec.Encode(id, text) })
}

// EncodeLike is like serde.Codec.EncodeLike.
func (c *Codec) EncodeLike(original, text []byte) ([]byte, error) {
	return c.withBranches(text, func(text []byte) ([]byte, error) { return c.Codec.EncodeLike(original, text) })
}

func (c *Codec) withBranches(text []byte, encode func([]byte) ([]byte, error)) ([]byte, error) {
	data, err := encode(text)
	if err == nil || c.avro == nil || len(text) > maxData || !json.Valid(text) {
		return data, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var value any
	if d.Decode(&value) != nil {
		return nil, err
	}
	named, failed := json.Marshal(nameBranches(c.avro, value))
	if failed != nil {
		return nil, err
	}
	return encode(named)
}

// nameBranches converts a value to Avro's JSON encoding. It names a branch only if no other one
// could be meant, so the encoder rejects ambiguous values.
func nameBranches(t *avro.Type, value any) any {
	object, _ := value.(map[string]any)
	switch t.Kind {
	case avro.Record:
		for _, f := range t.Fields {
			if v, ok := object[f.Name]; ok {
				object[f.Name] = nameBranches(f.Type, v)
			}
		}
	case avro.Map:
		for key, v := range object {
			object[key] = nameBranches(t.Items[0], v)
		}
	case avro.Array:
		list, _ := value.([]any)
		for i, v := range list {
			list[i] = nameBranches(t.Items[0], v)
		}
	case avro.Union:
		for _, branch := range t.Items {
			if v, ok := object[branchName(branch)]; ok && len(object) == 1 {
				return map[string]any{branchName(branch): nameBranches(branch, v)}
			}
		}
		fit := slices.DeleteFunc(slices.Clone(t.Items), func(b *avro.Type) bool { return !canBe(b.Kind, value) })
		if len(fit) == 1 {
			return map[string]any{branchName(fit[0]): nameBranches(fit[0], value)}
		}
	default:
	}
	return value
}

func branchName(t *avro.Type) string {
	if t.Definition != nil {
		return t.Name.String()
	}
	return string(t.Kind)
}

// canBe reports whether a JSON value other than null has the form of a kind.
func canBe(kind avro.Kind, value any) bool {
	switch value.(type) {
	case bool:
		return kind == avro.Boolean
	case json.Number:
		return kind == avro.Int || kind == avro.Long || kind == avro.Float || kind == avro.Double
	case string:
		return kind == avro.String || kind == avro.Enum || kind == avro.Bytes || kind == avro.Fixed
	case []any:
		return kind == avro.Array
	case map[string]any:
		return kind == avro.Record || kind == avro.Map
	}
	return false
}
