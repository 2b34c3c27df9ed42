package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"weir/schema"
)

// Record is a record of the topic. A nil value removes what the key names.
type Record struct {
	Key, Value []byte

	// The producer of a record that was read from the topic.
	ProducerID    int64
	ProducerEpoch int16
	TimeMs        int64 // of a record that was read from the topic
}

// key has the fields of all kinds of keys, in the order of Confluent's registry. Compaction of the
// topic compares keys byte by byte, so both registries must write the same bytes.
type key struct {
	Kind    string  `json:"keytype"`
	Subject *string `json:"subject,omitempty"`
	Number  int32   `json:"version,omitempty"`
	Magic   int     `json:"magic"`
}

// The kinds of keys.
const (
	kindSchema        = "SCHEMA"
	kindConfig        = "CONFIG"
	kindMode          = "MODE"
	kindDeleteSubject = "DELETE_SUBJECT"
	kindClearSubject  = "CLEAR_SUBJECT"
	kindNoop          = "NOOP"
	kindContext       = "CONTEXT"
)

// deletion is the value of a record that deletes a subject up to a version. Redpanda's registry
// leaves out the version, and deletes all versions.
type deletion struct {
	Subject string `json:"subject"`
	Number  *int32 `json:"version,omitempty"`
}

// clearing is the value of a record that removes the deleted versions of a subject, a context or
// the whole registry.
type clearing struct {
	Subject *string `json:"subject,omitempty"`
}

// modeValue is the value of a record that sets a mode.
type modeValue struct {
	Subject *string `json:"subject,omitempty"`
	Mode    Mode    `json:"mode"`
}

// Apply changes the state as a record of the topic says. An error means that the record cannot be
// read; the state then stays as it is.
func (s *State) Apply(r Record) error {
	var k key
	if err := json.Unmarshal(r.Key, &k); err != nil {
		return fmt.Errorf("the key is not a schema registry JSON object: %w", err)
	}
	subject := ""
	if k.Subject != nil {
		subject = CleanSubject(*k.Subject)
	}
	if len(r.Value) == 0 {
		r.Value = nil // Karapace removes a schema or a setting with an empty value
	}
	s.topic.noteKey(k, r)
	switch k.Kind {
	case kindSchema:
		return s.applySchema(subject, k.Number, r.Value)
	case kindConfig:
		return applySetting(s.configs, subject, r.Value, func(c *Config) *Config { return c })
	case kindMode:
		return applySetting(s.modes, subject, r.Value, func(v *modeValue) Mode { return v.Mode })
	case kindDeleteSubject, kindClearSubject:
		return s.applyDeletion(k.Kind, r.Value)
	case kindNoop:
		return s.applyCheckpoint(r)
	case kindContext:
		return s.topic.applyContext(r)
	case "":
		return s.applyKey(r)
	}
	return fmt.Errorf("unknown kind of key: %q", k.Kind)
}

func (s *State) applySchema(subject string, number int32, value []byte) error {
	if value == nil {
		s.removeVersion(subject, number)
		return nil
	}
	v := &Version{}
	if err := json.Unmarshal(value, v); err != nil {
		return fmt.Errorf("the value is not a schema: %w", err)
	}
	v.Subject = subject
	v.Number = number
	v.hasLostOrder = v.Type == schema.JSONSchema && isFromKarapace(value)
	v.hasAllOptions = bytes.HasSuffix(value, []byte(allOptionsMark))
	if v.Number < 1 || v.ID < 0 {
		return fmt.Errorf("version %d with the id %d cannot exist", v.Number, v.ID)
	}
	if owner := s.contexts.findOwner(v); owner != nil && owner.Text != v.Text {
		return fmt.Errorf("the id %d of version %d of subject %s already belongs to version %d of %s",
			v.ID, v.Number, v.Subject, owner.Number, owner.Subject)
	}
	s.addVersion(v)
	return nil
}

// isFromKarapace reports whether Karapace has written the value of a schema with a type. Only
// Karapace writes the type after the text.
func isFromKarapace(value []byte) bool {
	return bytes.Index(value, []byte(`"schemaType":`)) > bytes.Index(value, []byte(`"schema":`))
}

// applySetting sets or removes the setting of a subject.
func applySetting[Value, Setting any](
	all map[string]Setting, subject string, value []byte, convert func(*Value) Setting,
) error {
	if value == nil {
		delete(all, subject)
		return nil
	}
	v := new(Value)
	if err := json.Unmarshal(value, v); err != nil {
		return fmt.Errorf("the value is not a config: %w", err)
	}
	all[subject] = convert(v)
	return nil
}

func (s *State) applyDeletion(kind string, value []byte) error {
	if value == nil {
		return nil
	}
	var d deletion
	if err := json.Unmarshal(value, &d); err != nil {
		return fmt.Errorf("the value is not a subject deletion: %w", err)
	}
	if kind == kindClearSubject {
		s.removeDeleted(d.Subject)
		return nil
	}
	for _, v := range slices.Clone(s.subjects[CleanSubject(d.Subject)]) {
		if d.Number == nil || v.Number <= *d.Number {
			deleted := *v // responses may still use the old value
			deleted.Deleted = true
			s.addVersion(&deleted)
		}
	}
	return nil
}

// newRecord encodes a record. A nil value removes what the key names.
func newRecord(k key, value any) Record {
	r := Record{Key: encode(k)}
	if value != nil {
		r.Value = encode(value)
	}
	return r
}

// encode writes JSON as Jackson does: without escapes for HTML.
func encode(value any) []byte {
	text, err := marshal(value)
	if err != nil { // records have only strings and numbers
		panic("registry: a record cannot be encoded: " + err.Error())
	}
	return text
}
