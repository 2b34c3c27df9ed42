package state

import (
	"bytes"
	"encoding/json"
)

// marshal encodes a value without the escapes for HTML that encoding/json adds. Confluent's
// registry has none, and the schemas of clients are compared as text.
func marshal(value any) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}
