package tagged

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Get returns the value of a field, which may be empty, and whether the field exists.
func Get(tags *kmsg.Tags, key uint32) (value []byte, ok bool) {
	tags.Each(func(k uint32, v []byte) {
		if k == key {
			value, ok = v, true
		}
	})
	return value, ok
}

// Has reports whether a field exists.
func Has(tags *kmsg.Tags, key uint32) bool {
	_, ok := Get(tags, key)
	return ok
}

// SetJSON sets a field to v, whose type must be one that JSON can always encode.
func SetJSON(tags *kmsg.Tags, key uint32, v any) {
	text, _ := json.Marshal(v) // see above
	tags.Set(key, text)
}

// JSON decodes a field. It returns nil if the field does not exist or is malformed.
func JSON[T any](tags *kmsg.Tags, key uint32) (*T, error) {
	text, ok := Get(tags, key)
	if !ok {
		return nil, nil
	}
	v := new(T)
	if err := json.Unmarshal(text, v); err != nil {
		return nil, err
	}
	return v, nil
}
