package controller

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"weir/protocol"
	"weir/security/acl"
)

// SCRAMKey names a credential.
type SCRAMKey struct {
	User      string
	Mechanism int8 // 1: SCRAM-SHA-256, 2: SCRAM-SHA-512
}

// SCRAMCredential has the data that a broker needs to check a password (RFC 5802). The strings hold
// bytes.
type SCRAMCredential struct {
	Salt, StoredKey, ServerKey string
	Iterations                 int32
}

// String hides the credential from logs.
func (SCRAMCredential) String() string { return "SCRAM credential" }

// GoString hides the credential from logs.
func (SCRAMCredential) GoString() string { return "SCRAM credential" }

// DelegationToken is a token by which others act for its owner until it expires. Its secret is not
// in the metadata: brokers compute it from the id.
type DelegationToken struct {
	ID               string
	Owner, Requester string   // principals, as "User:alice"
	Renewers         []string // principals
	IssuedMs         int64    // all times in Unix milliseconds
	ExpiresMs        int64    // unless it is renewed
	MaxMs            int64    // after which it cannot be renewed
}

func (t *DelegationToken) equal(o *DelegationToken) bool {
	return t.ID == o.ID && t.Owner == o.Owner && t.Requester == o.Requester &&
		slices.Equal(t.Renewers, o.Renewers) &&
		t.IssuedMs == o.IssuedMs && t.ExpiresMs == o.ExpiresMs && t.MaxMs == o.MaxMs
}

// security is the part of an Image with users and permissions. Like the image it is immutable.
type security struct {
	acls   sortedMap[protocol.UUID, acl.Binding]
	aclIDs sortedMap[acl.Binding, protocol.UUID]
	index  *acl.Index // of acls
	scram  sortedMap[SCRAMKey, SCRAMCredential]
	tokens sortedMap[string, *DelegationToken]
}

func newSecurity() security {
	return security{
		acls:   sortedMap[protocol.UUID, acl.Binding]{compare: compareUUID},
		aclIDs: sortedMap[acl.Binding, protocol.UUID]{compare: compareBinding},
		index:  acl.NewIndex(nil),
		scram:  sortedMap[SCRAMKey, SCRAMCredential]{compare: compareSCRAMKey},
		tokens: sortedMap[string, *DelegationToken]{compare: strings.Compare},
	}
}

func compareSCRAMKey(a, b SCRAMKey) int {
	return cmp.Or(strings.Compare(a.User, b.User), cmp.Compare(a.Mechanism, b.Mechanism))
}

func compareBinding(a, b acl.Binding) int {
	return cmp.Or(
		cmp.Compare(a.Resource, b.Resource), strings.Compare(a.Name, b.Name),
		cmp.Compare(a.Pattern, b.Pattern),
		strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation),
		cmp.Compare(a.Permission, b.Permission),
	)
}

// ACLs iterates over the access control entries, sorted by resource.
func (s *security) ACLs() iter.Seq[acl.Binding] {
	return func(yield func(acl.Binding) bool) {
		for b := range s.aclIDs.entries() {
			if !yield(b) {
				return
			}
		}
	}
}

// ACLIndex returns an index that decides by the access control entries.
func (s *security) ACLIndex() *acl.Index { return s.index }

// SCRAMCredentials iterates over the credentials, sorted by user and mechanism.
func (s *security) SCRAMCredentials() iter.Seq2[SCRAMKey, SCRAMCredential] {
	return s.scram.entries()
}

// SCRAMCredential returns a credential, and whether there is one.
func (s *security) SCRAMCredential(user string, mechanism int8) (SCRAMCredential, bool) {
	return s.scram.get(SCRAMKey{user, mechanism})
}

// DelegationTokens iterates over the tokens, sorted by id. It also gives those that have expired
// and were not removed yet.
func (s *security) DelegationTokens() iter.Seq[*DelegationToken] {
	return secondValues(s.tokens.entries())
}

// DelegationToken returns a token, nil if there is none with this id.
func (s *security) DelegationToken(id string) *DelegationToken {
	t, _ := s.tokens.get(id)
	return t
}

// securityEdit collects the changes of a batch to the security part of an image.
type securityEdit struct {
	acls           *mapEdit[protocol.UUID, acl.Binding]
	aclIDs         *mapEdit[acl.Binding, protocol.UUID]
	added, removed []acl.Binding
	scram          *mapEdit[SCRAMKey, SCRAMCredential]
	tokens         *mapEdit[string, *DelegationToken]
}

// mergeSecurity merges one record of this file's kind.
func (g *merger) mergeSecurity(rec Record) error {
	s := g.security
	if s == nil {
		old := &g.image.security
		s = &securityEdit{
			acls:   newMapEdit(old.acls),
			aclIDs: newMapEdit(old.aclIDs),
			scram:  newMapEdit(old.scram),
			tokens: newMapEdit(old.tokens),
		}
		g.security = s
	}
	switch rec := rec.(type) {
	case *ACLRecord:
		return s.addACL(rec)
	case *RemoveACLRecord:
		b, ok := s.acls.get(rec.ID)
		if !ok {
			return fmt.Errorf("no access control entry %s", rec.ID)
		}
		s.acls.delete(rec.ID)
		s.aclIDs.delete(b)
		s.removed = append(s.removed, b)
	case *SCRAMRecord:
		s.scram.set(SCRAMKey{rec.Name, rec.Mechanism}, rec.Credential)
	case *RemoveSCRAMRecord:
		if !s.scram.delete(SCRAMKey{rec.Name, rec.Mechanism}) {
			return fmt.Errorf("no SCRAM credential of user %q for mechanism %d", rec.Name,
				rec.Mechanism)
		}
	case *TokenRecord:
		s.tokens.set(rec.Token.ID, &rec.Token)
	case *RemoveTokenRecord:
		if !s.tokens.delete(rec.ID) {
			return fmt.Errorf("no delegation token %q", rec.ID)
		}
	default:
		return errors.New("no such record")
	}
	return nil
}

func (s *securityEdit) addACL(rec *ACLRecord) error {
	if why := rec.Binding.Check(); why != "" {
		return fmt.Errorf("access control entry %s: %s", rec.ID, why)
	}
	if _, ok := s.acls.get(rec.ID); ok {
		return fmt.Errorf("access control entry %s exists", rec.ID)
	}
	if _, ok := s.aclIDs.get(rec.Binding); ok {
		return fmt.Errorf("access control entry %s is there under another id", rec.ID)
	}
	s.acls.set(rec.ID, rec.Binding)
	s.aclIDs.set(rec.Binding, rec.ID)
	s.added = append(s.added, rec.Binding)
	return nil
}

// result returns the new security.
func (s *securityEdit) result(old *security) security {
	out := security{
		acls:   s.acls.result(),
		aclIDs: s.aclIDs.result(),
		index:  old.index,
		scram:  s.scram.result(),
		tokens: s.tokens.result(),
	}
	if len(s.added)+len(s.removed) > 0 {
		out.index = old.index.Change(s.changes())
	}
	return out
}

// changes returns the entries that a batch added and removed, without those that it did both with.
func (s *securityEdit) changes() (added, removed []acl.Binding) {
	count := map[acl.Binding]int{}
	for _, b := range s.added {
		count[b]++
	}
	for _, b := range s.removed {
		count[b]--
	}
	for b, n := range count {
		switch {
		case n > 0:
			added = append(added, b)
		case n < 0:
			removed = append(removed, b)
		}
	}
	return added, removed
}

func (s *security) yieldSecurity(yield func(Record) bool) bool {
	for id, b := range s.acls.entries() {
		if !yield(&ACLRecord{id, b}) {
			return false
		}
	}
	for key, c := range s.scram.entries() {
		if !yield(&SCRAMRecord{key.User, key.Mechanism, c}) {
			return false
		}
	}
	for t := range s.DelegationTokens() {
		if !yield(&TokenRecord{*t}) {
			return false
		}
	}
	return true
}

// hasSameSecurity reports whether o has the same entries, credentials and tokens.
func (s *security) hasSameSecurity(o *security) bool {
	if s.acls.size != o.acls.size || s.scram.size != o.scram.size ||
		s.tokens.size != o.tokens.size {
		return false
	}
	for id, entry := range s.acls.entries() {
		if other, ok := o.acls.get(id); !ok || other != entry {
			return false
		}
	}
	for key, c := range s.scram.entries() {
		if other, ok := o.scram.get(key); !ok || other != c {
			return false
		}
	}
	for id, t := range s.tokens.entries() {
		if other, ok := o.tokens.get(id); !ok || !other.equal(t) {
			return false
		}
	}
	return true
}
