package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"weir/internal/net/httpmemory"
	"weir/schema"
	"weir/schema/state"
)

// submitted is the body of a request with a schema.
type submitted struct {
	Number     int32             `json:"version"`
	ID         int32             `json:"id"`
	Type       *schema.Type      `json:"schemaType"`
	References []state.Reference `json:"references"`
	Metadata   *state.Metadata   `json:"metadata"`
	RuleSet    *state.RuleSet    `json:"ruleSet"`
	Text       string            `json:"schema"`
	state.TagRequest
}

// readSchema reads the schema in the body of a request for the subject in its path.
func (s *server) readSchema(q *request) (state.Version, error) {
	v, _, err := s.readTagged(q)
	return v, err
}

// readTagged is like readSchema for a client that may also send tags.
func (s *server) readTagged(q *request) (state.Version, state.TagRequest, error) {
	var b submitted
	if err := q.readBody(&b); err != nil {
		return state.Version{}, state.TagRequest{}, err
	}
	err := httpmemory.FromContext(q.Context()).Reserve(q.Context(), httpmemory.SchemaCost(b.Text))
	if err != nil {
		return state.Version{}, state.TagRequest{}, err
	}
	v := state.Version{
		Subject:    q.subject(),
		Number:     max(b.Number, state.Latest),
		ID:         max(b.ID, 0),
		References: b.References,
		Metadata:   b.Metadata,
		RuleSet:    b.RuleSet,
		Text:       b.Text,
	}
	if b.Type != nil {
		v.Type = *b.Type
	}
	err = b.checkSchema(v.Subject)
	if err == nil {
		err = s.checkReferences(q, v.References)
	}
	return v, b.TagRequest, err
}

// checkSchema returns an error for a schema that no subject can have.
func (b *submitted) checkSchema(subject string) error {
	if b.Type != nil && *b.Type == "" {
		return &state.Error{Code: 42201, Message: "Invalid schema type "}
	}
	for _, r := range b.References {
		if r.Name == "" || r.Subject == "" {
			return &state.Error{Code: 42201,
				Message: fmt.Sprintf("Invalid schema for subject %s, details: Invalid reference: "+
					"{name='%s', subject='%s', version=%d}", subject, r.Name, r.Subject, r.Version)}
		}
	}
	return state.CheckRules(b.RuleSet)
}

// registration is the answer to a registration. Its fields have another order than those of a
// version.
type registration struct {
	ID         int32             `json:"id"`
	Number     int32             `json:"version,omitempty"`
	GUID       string            `json:"guid,omitempty"`
	Type       schema.Type       `json:"schemaType,omitempty"`
	References []state.Reference `json:"references,omitempty"`
	Metadata   *state.Metadata   `json:"metadata,omitempty"`
	RuleSet    *state.RuleSet    `json:"ruleSet,omitempty"`
	Text       string            `json:"schema,omitempty"`
}

// register stores a schema, and answers its id. If the registry has added metadata, or took the
// text of the latest version, the client also gets these.
func (s *server) register(q *request) (any, error) {
	wanted, tags, err := s.readTagged(q)
	if err == nil {
		err = cmp.Or(checkSubject(wanted.Subject), s.checkSensitive(wanted.Metadata)) // the leader may lack the secret
	}
	if err != nil {
		return nil, err
	}
	return s.registerWith(q, q.formatFor(wanted), func(all *state.State) (*state.Registration, []state.Record, error) {
		if tags.IsEmpty() {
			return all.Register(wanted, q.flag("normalize"))
		}
		return all.RegisterTagged(wanted, tags, q.flag("normalize"))
	})
}

// checkSensitive returns an error if one of the metadata has a value for a property that one of them calls sensitive.
func (s *server) checkSensitive(all ...*state.Metadata) error {
	if !s.RejectsSensitive {
		return nil
	}
	all = slices.DeleteFunc(all, func(m *state.Metadata) bool { return m == nil })
	for _, m := range all {
		for _, name := range m.Sensitive {
			if slices.ContainsFunc(all, func(other *state.Metadata) bool { return other.Properties[name] != "" }) {
				return &state.Error{Code: 42201, Message: fmt.Sprintf("Cannot store the sensitive metadata property %q: "+
					"metadata.encoder.secret asks for encryption, but Weir would store plain text. Remove the property from the "+
					"request, or from the defaultMetadata and overrideMetadata that apply; send metadata to replace the previous "+
					"version's; or remove metadata.encoder.secret", name)}
			}
		}
	}
	return nil
}

// formatFor returns the format of a registration's response. Confluent's clients that send descriptors
// cache the response's schema by its id, and their deserializers cannot parse text.
func (q *request) formatFor(sent state.Version) string {
	isDescriptor := sent.Type == schema.Protobuf && sent.Text != "" && !strings.ContainsAny(sent.Text, ";{")
	if isDescriptor && q.Header.Get(acceptsUnknown) != "" {
		return cmp.Or(q.format(), "serialized")
	}
	return q.format()
}

// registerWith answers a request with the version that a function registers.
func (s *server) registerWith(
	q *request, format string, decide func(*state.State) (*state.Registration, []state.Record, error),
) (any, error) {
	var got *state.Registration
	var text string
	err := s.change(q, "RegisterSchema", func(all *state.State) (records []state.Record, err error) {
		if got, records, err = decide(all); err == nil && len(records) > 0 {
			err = s.checkSensitive(got.Metadata)
		}
		if err == nil && got.Completed {
			text, err = all.Render(got.Version, format)
		}
		return records, err
	})
	if err != nil {
		return nil, err
	}
	if !got.Completed {
		// The text is left out: Confluent's Python client would cache it for its Protobuf
		// deserializers, which need another format.
		short := registration{ID: got.ID, GUID: q.showGUID(got.Version)}
		if q.Header.Get(acceptsUnknown) != "" {
			short.Number = got.Number
		}
		return short, nil
	}
	return registration{
		ID:         got.ID,
		Number:     got.Number,
		GUID:       q.showGUID(got.Version),
		Type:       got.Type,
		References: got.References,
		Metadata:   got.Metadata,
		RuleSet:    got.RuleSet,
		Text:       text,
	}, nil
}

// lookUpSchema returns the version of a subject that has the schema in the body.
func (s *server) lookUpSchema(q *request) (any, error) {
	wanted, err := s.readSchema(q)
	if err != nil {
		return nil, err
	}
	var found *state.Version
	var text string
	s.Store.Read(func(all *state.State) {
		found, err = all.FindAnywhere(wanted.Subject, func(subject string) (*state.Version, error) {
			v := wanted
			v.Subject = subject
			return all.Lookup(v, q.flag("normalize"), q.selection())
		})
		if err == nil {
			text, err = all.Render(found, q.format())
		}
	})
	if err != nil {
		return nil, err
	}
	return q.showVersion(found, text), nil
}
