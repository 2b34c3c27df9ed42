package security

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"weir/security/keystore"
)

// storeReader reads the key store and the trust store. It checks the combination of settings by
// Kafka's rules.
type storeReader struct {
	get   Setting
	files []fileState
	notes []string // what is wrong with stores that can still be used
}

// readType returns the type of a store, JKS by default.
func (r *storeReader) readType(setting string) (string, error) {
	kind, ok := r.get(setting)
	if !ok {
		kind = keystore.JKS
	}
	if err := keystore.Check(kind); err != nil {
		return "", fmt.Errorf("%s: %w", setting, err)
	}
	return strings.ToUpper(kind), nil
}

func (r *storeReader) readFile(setting, path string) ([]byte, error) {
	info, err := os.Stat(path) // before the content: a later change is then noticed
	if err != nil {
		return nil, fmt.Errorf("%s: %w", setting, err)
	}
	r.files = append(r.files, fileState{path, info})
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", setting, err)
	}
	return data, nil
}

// readKeys returns the certificates that this side can present. Without a key store there are none.
func (r *storeReader) readKeys() ([]tls.Certificate, error) {
	kind, err := r.readType("ssl.keystore.type")
	if err != nil {
		return nil, err
	}
	path, hasPath := r.get("ssl.keystore.location")
	password, hasPassword := r.get("ssl.keystore.password")
	keyPassword, _ := r.get("ssl.key.password")
	key, hasKey := r.get("ssl.keystore.key")
	chain, hasChain := r.get("ssl.keystore.certificate.chain")
	isPEM := kind == keystore.PEM
	switch {
	case hasKey != hasChain:
		return nil, errors.New("ssl.keystore.key and ssl.keystore.certificate.chain must be " +
			"set together")
	case hasKey && !isPEM:
		return nil, fmt.Errorf("ssl.keystore.key needs ssl.keystore.type=PEM, not %s", kind)
	case hasKey && hasPath:
		return nil, errors.New("ssl.keystore.key and ssl.keystore.location are both set: remove one")
	case isPEM && hasPassword:
		return nil, errors.New("ssl.keystore.password does not apply to PEM: use ssl.key.password")
	case hasKey:
		keys, notes, err := keystore.PEMKeys([]byte(key), []byte(chain), keyPassword)
		if err != nil {
			return nil, fmt.Errorf("ssl.keystore.key and ssl.keystore.certificate.chain: %w", err)
		}
		r.addNotes("ssl.keystore.certificate.chain", notes)
		return keys, nil
	case !hasPath && hasPassword:
		return nil, errors.New("ssl.keystore.password is set without ssl.keystore.location: set both")
	case !hasPath:
		return nil, nil
	case !isPEM && !hasPassword:
		return nil, errors.New("ssl.keystore.location is set without ssl.keystore.password: set both")
	}
	data, err := r.readFile("ssl.keystore.location", path)
	if err != nil {
		return nil, err
	}
	keys, notes, err := keystore.Keys(kind, data, password, keyPassword)
	if err != nil {
		return nil, fmt.Errorf("ssl.keystore.location %s: %w", path, err)
	}
	r.addNotes("ssl.keystore.location "+path, notes)
	return keys, nil
}

func (r *storeReader) addNotes(where string, notes []string) {
	for _, n := range notes {
		r.notes = append(r.notes, where+": "+n)
	}
}

// readTrusted returns the certificate authorities that this side trusts, or nil for those of the
// system.
func (r *storeReader) readTrusted() (*x509.CertPool, error) {
	kind, err := r.readType("ssl.truststore.type")
	if err != nil {
		return nil, err
	}
	path, hasPath := r.get("ssl.truststore.location")
	password, hasPassword := r.get("ssl.truststore.password")
	inline, hasInline := r.get("ssl.truststore.certificates")
	isPEM := kind == keystore.PEM
	switch {
	case hasInline && !isPEM:
		return nil, fmt.Errorf("ssl.truststore.certificates needs ssl.truststore.type=PEM, not %s",
			kind)
	case hasInline && hasPath:
		return nil, errors.New("ssl.truststore.certificates and ssl.truststore.location are both " +
			"set: remove one")
	case isPEM && hasPassword:
		return nil, errors.New("ssl.truststore.password does not apply to PEM: remove it")
	case !hasPath && !hasInline && hasPassword:
		return nil, errors.New("ssl.truststore.password is set without ssl.truststore.location: " +
			"set both")
	case !hasPath && !hasInline:
		return nil, nil
	}
	where := "ssl.truststore.certificates"
	data := []byte(inline)
	if hasPath {
		where = "ssl.truststore.location " + path
		if data, err = r.readFile("ssl.truststore.location", path); err != nil {
			return nil, err
		}
	}
	secret := &password
	if !hasPassword {
		secret = nil
	}
	certs, notes, err := keystore.Trusted(kind, data, secret)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", where, err)
	}
	r.addNotes(where, notes)
	pool := x509.NewCertPool()
	for _, c := range certs {
		pool.AddCert(c)
	}
	return pool, nil
}

// checkCompatible returns an error if a running listener may not change from the old state to the
// new one (org.apache.kafka.common.security.ssl.SslFactory).
func checkCompatible(old, state *sslState, get Setting) error {
	switch {
	case len(old.keys) == 0 && len(state.keys) > 0:
		return errors.New("a key store cannot be added while the listener is open: restart the broker")
	case len(old.keys) > 0 && len(state.keys) == 0:
		return errors.New("the key store cannot be removed while the listener is open: " +
			"restart the broker")
	case old.badAlgorithm == nil && state.badAlgorithm != nil:
		return state.badAlgorithm
	case old.noTrust == nil && state.noTrust != nil:
		return state.noTrust
	case old.trusted == nil && state.trusted != nil:
		return errors.New("a trust store cannot be added while the listener is open: " +
			"restart the broker")
	}
	names := isTrue(get, "ssl.allow.dn.changes")
	alternatives := isTrue(get, "ssl.allow.san.changes")
	if names && alternatives {
		return nil
	}
	if len(old.keys) != len(state.keys) {
		return fmt.Errorf("the new key store has %d keys, the old one %d", len(state.keys),
			len(old.keys))
	}
	for i := range state.keys {
		a := old.keys[i].Leaf
		b := state.keys[i].Leaf
		if !names && !strings.EqualFold(a.Subject.String(), b.Subject.String()) {
			return fmt.Errorf("the new certificate is for %q, the old one for %q: set "+
				"ssl.allow.dn.changes=true to allow it", b.Subject, a.Subject)
		}
		if !alternatives && !containsAll(alternativeNames(b), alternativeNames(a)) {
			return fmt.Errorf("the new certificate of %q lacks subject alternative names of the old one: set "+
				"ssl.allow.san.changes=true to allow it", b.Subject)
		}
	}
	return nil
}

func isTrue(get Setting, name string) bool {
	v, _ := get(name)
	return strings.EqualFold(strings.TrimSpace(v), "true")
}

func alternativeNames(c *x509.Certificate) []string {
	out := append(slices.Clone(c.DNSNames), c.EmailAddresses...)
	for _, ip := range c.IPAddresses {
		out = append(out, ip.String())
	}
	for _, u := range c.URIs {
		out = append(out, u.String())
	}
	return out
}

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}
