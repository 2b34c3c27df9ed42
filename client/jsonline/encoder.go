package jsonline

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/recordjson"
)

// Encoder encodes a key or a value with the schema that its line names.
type Encoder func(isKey bool, schema int32, json []byte) ([]byte, error)

// Parse is ParseRecord with Parser.Encode.
func (p *Parser) Parse(text []byte, r *kgo.Record) (*int32, error) {
	return p.ParseRecord(context.Background(), text, r)
}

func (e Encoder) replace(r *kgo.Record, isKey bool, d recordjson.Data) (err error) {
	if isKey {
		r.Key, err = e(true, d.Schema.ID, d.JSON)
	} else {
		r.Value, err = e(false, d.Schema.ID, d.JSON)
	}
	return err
}
