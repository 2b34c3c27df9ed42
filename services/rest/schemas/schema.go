package schemas

import (
	"fmt"
	"slices"
	"strings"

	"weir/schema"
	"weir/schema/remote"
	"weir/schema/serde"
)

// Schema is a schema of a registry. It does not change, so several goroutines may use it.
type Schema struct {
	ID      int32
	Subject string // "" if the schema was found by its id only
	Version int32  // in the subject
	Type    schema.Type

	source remote.Schema
	in     string // the subject that selects its context; "" for the default one
	codec  *serde.Codec
	rules  []func() *serde.Rules // that Encode checks
	warn   func()                // logs once which rules are ignored
}

// withRulesOf returns a copy of s that also checks the rules of another schema with its text.
func (s *Schema) withRulesOf(other *Schema) *Schema {
	both := *s
	both.rules, both.warn = slices.Concat(other.rules, s.rules), other.warn
	return &both
}

// withRelativeReferences returns the source without the schema's own context in its references. Serializers
// register them so, and a lookup compares them as text, but remote.Client.FindByID adds the context.
func (s *Schema) withRelativeReferences() remote.Schema {
	context, _, _ := strings.Cut(strings.TrimPrefix(s.in, ":"), ":")
	source := s.source
	source.References = slices.Clone(source.References)
	for i, r := range source.References {
		source.References[i].Subject = strings.TrimPrefix(r.Subject, ":"+context+":")
	}
	return source
}

// Encode converts JSON to the data of a record. The error says what is wrong with the JSON.
func (s *Schema) Encode(json []byte) ([]byte, error) {
	data, err := s.codec.Encode(s.ID, json)
	if err != nil {
		return nil, err
	}
	for _, rules := range s.rules {
		if err := rules().Check(data, nil, s.codec.Decode); err != nil {
			return nil, fmt.Errorf("%w: encode it with the application's serializer, and send it as binary data, or set "+
				"the REST proxy's config ignore.encrypt.rules=true (in a broker, rest.ignore.encrypt.rules)", err)
		}
	}
	s.warn()
	return data, nil
}

// Decode converts the data of a record to JSON.
func (s *Schema) Decode(data []byte) ([]byte, error) { return s.codec.Decode(data) }

// RecordName returns the name of the schema's type: the full name of a record in Avro and of the
// first message in Protobuf, and the title in JSON Schema. It can be empty.
func (s *Schema) RecordName() string { return s.codec.TypeName() }
