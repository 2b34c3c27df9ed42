package state

import (
	"encoding/json"
	"fmt"
)

// KeyID identifies a key of client-side encryption. A key encryption key (KEK) has only a Name, and a data
// encryption key (DEK) has the other fields.
type KeyID struct {
	Name      string `json:"name,omitempty"`
	KEK       string `json:"kekName,omitempty"`
	Subject   string `json:"subject,omitempty"`
	Algorithm string `json:"algorithm,omitempty"`
	Version   int32  `json:"version,omitempty"`
}

// Key is a KEK or a DEK. The registry cannot decrypt either: a KEK names a key in a KMS, which clients use to wrap DEKs.
type Key struct {
	KeyID
	KMSType  string            `json:"kmsType,omitempty"`
	KMSKeyID string            `json:"kmsKeyId,omitempty"`
	KMSProps map[string]string `json:"kmsProps,omitempty"`
	Doc      string            `json:"doc,omitempty"`
	Shared   *bool             `json:"shared,omitempty"`
	Material string            `json:"encryptedKeyMaterial,omitempty"`
	TimeMs   int64             `json:"ts,omitempty"` // of its record; clients rotate DEKs by it
	Deleted  bool              `json:"deleted"`

	// recordKey is the key of its record. Compaction compares bytes, which another registry may have chosen.
	recordKey []byte
}

// keyKey is the key of a Key's record, in the format of Confluent's registry.
type keyKey struct {
	Tenant string `json:"tenant"`
	KeyID
	Type string `json:"type"`
}

// Keys returns the keys in the state of the key topic. The caller must not change the map.
func (s *State) Keys() map[KeyID]Key { return s.keys }

// Record returns the record that stores a key. Without its value, the record removes the key.
func (k Key) Record() Record {
	kind := "KEK"
	if k.Name == "" {
		kind = "DEK"
	}
	if k.recordKey == nil {
		k.recordKey = encode(keyKey{tenant, k.KeyID, kind})
	}
	k.TimeMs = 0
	return Record{Key: k.recordKey, Value: encode(struct {
		Type string `json:"type"`
		Key
	}{kind, k})}
}

// applyKey keeps a key even if its value is unreadable, so that no new key takes its place.
func (s *State) applyKey(r Record) error {
	var id keyKey
	if json.Unmarshal(r.Key, &id) != nil || id.Type != "KEK" && id.Type != "DEK" || id.Tenant != tenant {
		return fmt.Errorf("the key has no keytype, and is not that of an encryption key of tenant %q", tenant)
	}
	if r.Value == nil {
		delete(s.keys, id.KeyID)
		return nil
	}
	var k Key
	err := json.Unmarshal(r.Value, &k)
	k.KeyID, k.TimeMs, k.recordKey = id.KeyID, r.TimeMs, append([]byte(nil), r.Key...)
	s.keys[k.KeyID] = k
	if err != nil {
		return fmt.Errorf("the value is not an encryption key: %w", err)
	}
	return nil
}
