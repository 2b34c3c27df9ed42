package state

import (
	"crypto/sha256"
)

// content identifies all that a schema with an id consists of: its type, text, references, metadata
// and rules.
type content [sha256.Size]byte

func (v *Version) content() content {
	if v.References == nil && v.Metadata == nil && v.RuleSet == nil {
		return sha256.Sum256([]byte(string(v.typeOf()) + "\n" + v.Text))
	}
	parts := *v
	parts.Subject = ""
	parts.Number = 0
	parts.ID = 0
	parts.Type = v.typeOf()
	parts.Deleted = false
	encoded, err := marshal(parts) // sorts the keys of maps
	if err != nil {                // a version has only strings and numbers
		panic("registry: a version cannot be encoded: " + err.Error())
	}
	return sha256.Sum256(encoded)
}
