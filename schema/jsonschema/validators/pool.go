package validators

import (
	"sync"

	"weir/schema"
	"weir/schema/jsonschema"
)

// Pool has the idle validators of a schema.
type Pool struct {
	Title string // of the schema, or ""
	idle  sync.Pool
}

// New accepts the same schemas as jsonschema.NewValidator.
func New(text string, imports []schema.Import) (*Pool, error) {
	first, err := jsonschema.NewValidator(text, imports)
	if err != nil {
		return nil, err
	}
	p := &Pool{Title: first.Title}
	p.idle.New = func() any {
		another, _ := jsonschema.NewValidator(text, imports) // the first has proved the schema valid
		return another
	}
	p.idle.Put(first)
	return p, nil
}

// Validate returns why a JSON text does not match the schema, or nil.
func (p *Pool) Validate(record []byte) error {
	v := p.idle.Get().(*jsonschema.Validator)
	defer p.idle.Put(v)
	return v.Validate(record)
}

// ValidateParsed is [jsonschema.Validator.ValidateParsed].
func (p *Pool) ValidateParsed(parsed any) error {
	v := p.idle.Get().(*jsonschema.Validator)
	defer p.idle.Put(v)
	return v.ValidateParsed(parsed)
}
