package state

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// topicKeys is what the state knows of the keys in the topic, so that other registries can go on
// with the topic.
type topicKeys struct {
	contexts map[string]bool // the contexts that records name

	// others has the keys of other registries, by the key that Weir writes. Redpanda's registry
	// adds the offset to each key, and older versions of Karapace write the members in another
	// order. Compaction keeps one record for each of these keys.
	others map[string]map[string]bool
}

// noteKey remembers the key of a record if Weir would write it in another way.
func (t *topicKeys) noteKey(k key, r Record) {
	own := string(encode(k))
	switch {
	case own == string(r.Key):
	case r.Value == nil:
		delete(t.others[own], string(r.Key))
		if len(t.others[own]) == 0 {
			delete(t.others, own)
		}
	case k.Kind == kindSchema || k.Kind == kindConfig || k.Kind == kindMode:
		if t.others[own] == nil {
			t.others[own] = map[string]bool{}
		}
		t.others[own][string(r.Key)] = true
	}
}

// tenant is the only tenant of a registry that is no cloud service.
const tenant = "default"

// contextKey is the key of a record that names a context. Confluent's registry finds no context
// without it.
type contextKey struct {
	Kind string `json:"keytype"`
	contextValue
	Magic int `json:"magic"`
}

type contextValue struct {
	Tenant  string `json:"tenant"`
	Context string `json:"context"`
}

func (t *topicKeys) applyContext(r Record) error {
	var k contextKey
	if err := json.Unmarshal(r.Key, &k); err != nil {
		return fmt.Errorf("the key has no context: %w", err)
	}
	t.contexts[k.Context] = r.Value != nil
	return nil
}

// Complete adds to the records of a change what other registries need when they read the topic. A
// record that removes something removes it under the keys of all registries, or else it would come
// back after compaction.
func (s *State) Complete(records []Record) []Record {
	var added []Record
	named := map[string]bool{}
	for _, r := range records {
		if r.Value == nil {
			for _, other := range slices.Sorted(maps.Keys(s.topic.others[string(r.Key)])) {
				added = append(added, Record{Key: []byte(other)})
			}
			continue
		}
		var k key
		if json.Unmarshal(r.Key, &k) != nil || k.Kind != kindSchema {
			continue
		}
		context := ContextOf(*k.Subject)
		if context != defaultContext && !s.topic.contexts[context] && !named[context] {
			named[context] = true
			v := contextValue{tenant, context}
			added = append(added, Record{
				Key: encode(contextKey{Kind: kindContext, contextValue: v}), Value: encode(v),
			})
		}
	}
	return append(records, added...)
}
