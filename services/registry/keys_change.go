package registry

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"weir/internal/text/lazyregexp"
	"weir/schema/state"
	"weir/security/acl"
)

// Limits of the keys, which all stay in memory. Confluent's registry has the same number for each kind.
const (
	maxKeys     = 20_000
	maxKeyBytes = 16 << 10
)

var kekName = lazyregexp.New(`^[\pL_][\pL\p{Nd}_-]*$`)

var errSharedKey = keyError(codeInvalidKey, "Shared keys are not supported, because this registry has no access to a KMS: "+
	"set shared to false, and give the clients the KMS's credentials")

// storeKey writes the key that a function returns, and responds with it as it was stored.
func (s *server) storeKey(q *request, operation string, decide func(keyTable) (state.Key, error)) (any, error) {
	if err := s.openKeys(q); err != nil {
		return nil, err
	}
	var k state.Key
	err := s.change(q, operation, func(all *state.State) (_ []state.Record, err error) {
		if k, err = decide(all.Keys()); err != nil {
			return nil, err
		}
		if r := k.Record(); len(r.Value) <= maxKeyBytes {
			return []state.Record{r}, nil
		}
		return nil, keyError(codeInvalidKey, "The key has more than %d bytes", maxKeyBytes)
	})
	q.keys.Read(func(all *state.State) { k.TimeMs = all.Keys()[k.KeyID].TimeMs })
	return k, err
}

// checkNewKey returns an error if a key must not be created. Creating a soft-deleted key again undeletes it.
func checkNewKey(k state.Key, keys keyTable, mayUndelete bool) error {
	name := cmp.Or(k.Name, k.Subject)
	old, exists := keys[k.KeyID]
	isSame := old.Material == k.Material && old.KMSType == k.KMSType && old.KMSKeyID == k.KMSKeyID && maps.Equal(old.KMSProps, k.KMSProps)
	switch {
	case exists && old.Deleted && isSame && mayUndelete:
		return nil
	case exists && old.Deleted:
		return keyError(codeKeyExists, "Key '%s' already exists, but is soft-deleted: undelete it", name)
	case exists:
		return keyError(codeKeyExists, "Key '%s' already exists", name)
	}
	count := 0
	for id := range keys {
		if (id.Name == "") == (k.Name == "") {
			count++
		}
	}
	if count >= maxKeys {
		return keyError(codeTooManyKeys, "A maximum of %d keys already exist: delete unused keys permanently", maxKeys)
	}
	return nil
}

func (s *server) createKEK(q *request) (any, error) {
	var b state.Key
	switch err := q.readBody(&b); {
	case err != nil:
		return nil, err
	case !kekName().MatchString(b.Name) || utf8.RuneCountInString(b.Name) > 256:
		return nil, keyError(codeInvalidKey, "Invalid or missing name: use up to 256 letters, digits, _ and -, beginning with a letter or _")
	case b.KMSType == "" || b.KMSKeyID == "":
		return nil, keyError(codeInvalidKey, "Invalid or missing kmsType or kmsKeyId")
	case b.Shared != nil && *b.Shared:
		return nil, errSharedKey
	}
	for _, cloud := range []string{"aws", "azure", "gcp"} {
		if strings.HasPrefix(strings.ToLower(b.KMSType), cloud) {
			b.KMSType = cloud + "-kms"
		}
	}
	k := state.Key{KeyID: state.KeyID{Name: b.Name}, KMSType: b.KMSType, KMSKeyID: b.KMSKeyID, KMSProps: b.KMSProps, Doc: b.Doc,
		Shared: new(false), Deleted: b.Deleted}
	return s.storeKey(q, "CreateKEK", func(keys keyTable) (state.Key, error) {
		return k, checkNewKey(k, keys, q.may(acl.AlterConfigs, ""))
	})
}

func (s *server) updateKEK(q *request) (any, error) {
	var b state.Key
	if err := q.readBody(&b); err != nil {
		return nil, err
	}
	if b.Shared != nil && *b.Shared {
		return nil, errSharedKey
	}
	var members map[string]any // null removes a member
	if err := decodeBody(q.body, &members); err != nil {
		return nil, err
	}
	return s.storeKey(q, "UpdateKEK", func(keys keyTable) (state.Key, error) {
		k, err := findKEK(q, keys, false)
		if err == nil && (cmp.Or(b.KMSType, k.KMSType) != k.KMSType || cmp.Or(b.KMSKeyID, k.KMSKeyID) != k.KMSKeyID) {
			err = keyError(codeInvalidKey, "kmsType and kmsKeyId cannot change, because data keys depend on them: create another key")
		}
		if _, isSet := members["kmsProps"]; isSet {
			k.KMSProps = b.KMSProps
		}
		if _, isSet := members["doc"]; isSet {
			k.Doc = b.Doc
		}
		k.Shared = cmp.Or(b.Shared, k.Shared)
		return k, err
	})
}

func (s *server) createDEK(q *request) (any, error) {
	var b state.Key
	if err := q.readBody(&b); err != nil {
		return nil, err
	}
	q.SetPathValue("subject", cmp.Or(q.PathValue("subject"), b.Subject)) // older clients have it only in the body
	algorithm, err := checkAlgorithm(b.Algorithm)
	switch {
	case err != nil:
	case state.NameInContext(q.subject()) == "" || checkSubject(q.subject()) != nil || b.Version < 0:
		err = keyError(codeInvalidKey, "Invalid or missing subject or version")
	case b.Material == "":
		err = keyError(codeInvalidKey, "Invalid or missing encryptedKeyMaterial: this registry has no access to a KMS, so clients "+
			"must wrap their keys. If the key encryption key is shared, set shared to false")
	case q.flag("rewrap"):
		err = keyError(codeInvalidKey, "rewrap is not supported, because a key is never overwritten: create another version")
	default:
		err = cmp.Or(q.check(q.subject(), toWrite.operations), s.checkTarget(q, q.subject(), toWrite.operations))
	}
	if err != nil {
		return nil, err
	}
	return s.storeKey(q, "CreateDEK", func(keys keyTable) (state.Key, error) {
		kek, err := findKEK(q, keys, b.Deleted)
		k := state.Key{KeyID: state.KeyID{KEK: kek.Name, Subject: q.keySubject, Algorithm: algorithm, Version: max(b.Version, 1)},
			Material: b.Material, Deleted: b.Deleted}
		return k, cmp.Or(err, checkNewKey(k, keys, q.may(acl.Delete, k.Subject)))
	})
}

// changeKeys returns the handler for a function that changes each key that the path specifies.
func changeKeys(operation string, change func(*request, keyTable, state.Key) (state.Record, error)) handler {
	return func(s *server, q *request) (any, error) {
		if err := s.openKeys(q); err != nil {
			return nil, err
		}
		return noContent{}, s.change(q, operation, func(all *state.State) (records []state.Record, err error) {
			found, err := findKeys(q, all.Keys(), true)
			for i := 0; i < len(found) && err == nil; i++ {
				var r state.Record
				r, err = change(q, all.Keys(), found[i])
				records = append(records, r)
			}
			// An unchanged key keeps its timestamp.
			return slices.DeleteFunc(records, func(r state.Record) bool { return r.Key == nil }), err
		})
	}
}

func deleteKey(q *request, keys keyTable, k state.Key) (state.Record, error) {
	isPermanent := q.flag("permanent")
	if k.Name != "" {
		for id, dek := range keys {
			if id.KEK == k.Name && (isPermanent || !dek.Deleted) {
				return state.Record{}, keyError(codeKeyInUse, "Data keys refer to key '%s': delete them first", k.Name)
			}
		}
	}
	switch {
	case isPermanent && !k.Deleted:
		return state.Record{}, keyError(codeKeyNotDeleted, "Key '%s' was not deleted first before being permanently deleted",
			cmp.Or(k.Name, k.Subject))
	case isPermanent:
		return state.Record{Key: k.Record().Key}, nil
	case k.Deleted:
		return state.Record{}, nil
	}
	k.Deleted = true
	return k.Record(), nil
}

func undeleteKey(_ *request, keys keyTable, k state.Key) (state.Record, error) {
	switch {
	case keys[state.KeyID{Name: k.KEK}].Deleted:
		return state.Record{}, keyError(codeKeyDeleted, "Key '%s' must be undeleted first", k.KEK)
	case !k.Deleted:
		return state.Record{}, nil
	}
	k.Deleted = false
	return k.Record(), nil
}
