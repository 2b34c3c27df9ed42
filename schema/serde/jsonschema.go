package serde

import (
	"bytes"
	"encoding/json"
	"errors"

	"weir/schema"
	"weir/schema/jsonschema/validators"
)

type jsonFormat struct{ validator *validators.Pool }

func newJSONSchema(text string, imports []schema.Import) (format, error) {
	validator, err := validators.New(text, imports)
	return &jsonFormat{validator}, err
}

// ValidateParsed is [validators.Pool.ValidateParsed]. The codec must be for a JSON Schema.
func (c *Codec) ValidateParsed(parsed any) error {
	return c.format.(*jsonFormat).validator.ValidateParsed(parsed)
}

func (j *jsonFormat) encode(out, _, value []byte) ([]byte, error) {
	if err := j.validator.Validate(value); err != nil {
		return nil, err
	}
	compact := bytes.NewBuffer(out)
	err := json.Compact(compact, value)
	return compact.Bytes(), err
}

func (j *jsonFormat) decode(data []byte) ([]byte, error) {
	if !json.Valid(data) {
		return nil, errors.New("it is not JSON")
	}
	return data, nil
}
