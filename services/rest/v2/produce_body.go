package v2

import (
	"encoding/json"
	"errors"
	"strings"
)

// decode reads a request record by record. A decoder that gets the whole request at once needs
// several times as much memory.
func (p *produceRequest) decode(in *json.Decoder) error {
	if err := expect(in, '{'); err != nil {
		return err
	}
	for in.More() {
		name, err := in.Token()
		if err != nil {
			return err
		}
		switch field, _ := name.(string); strings.ToLower(field) {
		case "records":
			err = p.decodeRecords(in)
		case "key_schema_id":
			err = in.Decode(&p.KeySchemaID)
		case "key_schema":
			err = in.Decode(&p.KeySchema)
		case "value_schema_id":
			err = in.Decode(&p.ValueSchemaID)
		case "value_schema":
			err = in.Decode(&p.ValueSchema)
		default:
			err = errors.New(`json: unknown field "` + field + `"`)
		}
		if err != nil {
			return err
		}
	}
	return expect(in, '}')
}

func (p *produceRequest) decodeRecords(in *json.Decoder) error {
	p.Records = nil
	begin, err := in.Token()
	if err != nil || begin == nil { // null
		return err
	}
	if begin != json.Delim('[') {
		return errors.New("records must be a list")
	}
	for in.More() {
		var r produceRecord
		if err := in.Decode(&r); err != nil {
			return err
		}
		p.Records = append(p.Records, r)
	}
	return expect(in, ']')
}

// expect reads a bracket.
func expect(in *json.Decoder, bracket json.Delim) error {
	found, err := in.Token()
	if err == nil && found != bracket {
		err = errors.New("the body must be an object")
	}
	return err
}
