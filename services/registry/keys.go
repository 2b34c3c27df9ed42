package registry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/schema/state"
	"weir/security/acl"
)

// The routes below /dek-registry serve the keys of client-side encryption. A record is lost with its key, so:
//
//  1. A key is reported as missing only after the key topic was read to its end. Otherwise a producer would try to
//     create another one, and a consumer would fail.
//  2. Only the leader writes, and it never replaces the material of a key. Of concurrent creators, one succeeds, and the
//     others get status 409 and read that key.
//  3. Only an explicit permanent deletion removes a key. At the limit, new keys are rejected.

// The codes of errors, as in Confluent's registry.
const (
	codeKeyNotFound   = 40470
	codeKeyNotDeleted = 40471
	codeKeyDeleted    = 40472
	codeKeyExists     = 40971
	codeTooManyKeys   = 40972
	codeInvalidKey    = 42271
	codeKeyInUse      = 42272
)

func keyError(code int, format string, args ...any) error {
	return &state.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// keyTable has all keys.
type keyTable = map[state.KeyID]state.Key

// openKeys makes a request use the key store. After an error, q.keys may still be set, but outdated.
func (s *server) openKeys(q *request) (err error) {
	if s.Keys == nil {
		return notReady(errors.New("it has no store for encryption keys"))
	}
	q.keys, err = s.Keys(q.Context())
	if err != nil {
		err = notReady(fmt.Errorf("cannot read the encryption keys: %w", err))
	}
	s.Store.Read(func(all *state.State) { q.keySubject = all.ResolveAlias(q.subject()) })
	if own := q.subject(); q.keys != nil && q.keySubject != own {
		q.keys.Read(func(all *state.State) { // an alias must not hide the keys of existing records
			for id := range all.Keys() {
				if id.Subject == own {
					q.keySubject = own
				}
			}
		})
	}
	return err
}

// readKeys returns the handler for a function that only reads keys. An outdated store can only confirm that a key exists.
func readKeys(look func(*request, keyTable) (any, error)) handler {
	return func(s *server, q *request) (result any, err error) {
		outdated := s.openKeys(q)
		if q.keys != nil {
			q.keys.Read(func(all *state.State) { result, err = look(q, all.Keys()) })
		}
		if _, isKey := result.(state.Key); outdated != nil && !isKey {
			return nil, outdated
		}
		return result, err
	}
}

// checkAlgorithm returns the algorithm of a DEK, or its default.
func checkAlgorithm(name string) (string, error) {
	name = cmp.Or(name, "AES256_GCM")
	if known := []string{"AES128_GCM", "AES256_GCM", "AES256_SIV"}; !slices.Contains(known, name) {
		return "", keyError(codeInvalidKey, "Invalid algorithm '%s': use one of %s", name, strings.Join(known, ", "))
	}
	return name, nil
}

// findKEK returns the KEK in the path.
func findKEK(q *request, keys keyTable, withDeleted bool) (state.Key, error) {
	k, found := keys[state.KeyID{Name: q.PathValue("kek")}]
	if !found || k.Deleted && !withDeleted {
		return k, keyError(codeKeyNotFound, "Key '%s' not found", q.PathValue("kek"))
	}
	return k, nil
}

// findKeys returns what the path specifies: a KEK, one version of a DEK, or all its versions, oldest first. Without an
// error, there is at least one key.
func findKeys(q *request, keys keyTable, withDeleted bool) (found []state.Key, err error) {
	kek, err := findKEK(q, keys, withDeleted)
	if err != nil || q.PathValue("subject") == "" {
		return []state.Key{kek}, err
	}
	want := state.KeyID{KEK: kek.Name, Subject: q.keySubject}
	if want.Algorithm, err = checkAlgorithm(q.URL.Query().Get("algorithm")); err != nil {
		return nil, err
	}
	var version int32
	if q.PathValue("version") != "" {
		if version, err = q.version(); err != nil {
			return nil, err
		}
	}
	for id, k := range keys {
		if want.Version = id.Version; id == want && (version <= 0 || id.Version == version) && (withDeleted || !k.Deleted) {
			found = append(found, k)
		}
	}
	if len(found) == 0 {
		return nil, keyError(codeKeyNotFound, "Key '%s' not found", q.subject())
	}
	slices.SortFunc(found, func(a, b state.Key) int { return cmp.Compare(a.Version, b.Version) })
	if version == state.Latest {
		found = found[len(found)-1:]
	}
	return found, nil
}

// getKey returns a KEK or a DEK. Without a version, that is the first one.
func getKey(q *request, keys keyTable) (any, error) {
	q.SetPathValue("version", cmp.Or(q.PathValue("version"), "1"))
	found, err := findKeys(q, keys, q.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return found[0], nil
}

func listKeyVersions(q *request, keys keyTable) (any, error) {
	if _, err := findKEK(q, keys, q.flag("deleted")); err != nil {
		return nil, err
	}
	found, err := findKeys(q, keys, q.flag("deleted"))
	if known, ok := errors.AsType[*state.Error](err); ok && known.Code != codeKeyNotFound {
		return nil, err
	}
	var versions []int32
	for _, k := range found {
		versions = append(versions, k.Version)
	}
	return page(q, versions)
}

// listKEKs returns the names of all KEKs, or of those with a DEK for a subjectPrefix.
func listKEKs(q *request, keys keyTable) (any, error) {
	prefixes := q.URL.Query()["subjectPrefix"]
	return listKeyNames(q, keys, func(k state.KeyID) string {
		if len(prefixes) == 0 {
			return k.Name
		}
		if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(k.Subject, q.qualify(p)) }) {
			return k.KEK
		}
		return ""
	})
}

func listKeySubjects(q *request, keys keyTable) (any, error) {
	kek, err := findKEK(q, keys, q.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return listKeyNames(q, keys, func(k state.KeyID) string {
		if k.KEK == kek.Name {
			return k.Subject
		}
		return ""
	})
}

// listKeyNames returns the distinct names, other than "", that a function gives to the keys that the user may see.
func listKeyNames(q *request, keys keyTable, nameOf func(state.KeyID) string) (any, error) {
	var names []string
	withDeleted := q.flag("deleted")
	for id, k := range keys {
		if name := nameOf(id); name != "" && (withDeleted || !k.Deleted) && (id.Name != "" || q.may(acl.Describe, id.Subject)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return page(q, slices.Compact(names))
}
