package keystore

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// maxSize limits the size of a store, in bytes. A trust store with all public authorities has 200
// kB.
const maxSize = 16 << 20

// The types of stores, by the names of ssl.keystore.type and ssl.truststore.type.
const (
	PEM    = "PEM"
	PKCS12 = "PKCS12"
	JKS    = "JKS"
	JCEKS  = "JCEKS"
)

// others are further names by which Java knows these types.
var others = []string{"CASEEXACTJKS", "P12", "PFX"}

// Check returns an error if this type of store is not supported.
func Check(kind string) error {
	switch k := strings.ToUpper(kind); {
	case k == PEM, k == PKCS12, k == JKS, k == JCEKS, slices.Contains(others, k):
		return nil
	}
	return fmt.Errorf("store type %q is not supported: use PEM, PKCS12 or JKS", kind)
}

// contents are the entries of a store.
type contents struct {
	keys     []storedKey
	trusted  []certificate // imported as trusted, without the certificates of keys
	hidden   bool          // whether entries were skipped, because they are encrypted
	unmarked bool          // whether there are only certificates, and none is marked as trusted
}

// storedKey is a private key in a store, and the certificates that may belong to it.
type storedKey struct {
	name      string
	encrypted encryptedKey
	plain     []byte // instead of encrypted, if the store does not encrypt the key
	chain     []certificate
	ordered   bool   // whether chain is the chain of the key, and not all certificates of the store
	id        string // that of the key's own certificate in a PKCS12 store
}

// label names the key in messages. openssl gives keys no name by default.
func (k *storedKey) label() string {
	if k.name == "" {
		return "the private key"
	}
	return fmt.Sprintf("the private key %q", k.name)
}

var errStorePassword = errors.New("the store password is wrong, or the store is corrupt")

// Keys returns the private keys of a key store, each with its certificate chain. The key's own
// certificate comes first. storePassword decrypts the store. keyPassword decrypts the keys. If it
// is empty or does not fit, storePassword is used for the keys too. As in Java, the types JKS and
// PKCS12 accept files of either format. The notes name the keys that cannot be used, although
// others can, and the certificates that other programs may refuse.
func Keys(
	kind string, data []byte, storePassword, keyPassword string,
) (keys []tls.Certificate, notes []string, err error) {
	if err := checkFormat(kind, data, "ssl.keystore.type"); err != nil {
		return nil, nil, err
	}
	if strings.EqualFold(kind, PEM) {
		return PEMKeys(data, data, keyPassword)
	}
	work := newBudget()
	store, err := readStore(data, &storePassword, work)
	if err != nil {
		return nil, nil, err
	}
	passwords := []string{storePassword}
	if keyPassword != "" {
		passwords = []string{keyPassword, storePassword}
	}
	for _, k := range store.keys {
		c, note, err := k.load(passwords, work)
		var unusable *unusableKey
		switch {
		case errors.As(err, &unusable):
			notes = append(notes, fmt.Sprintf("%s is not used: %v", k.label(), err))
			continue
		case err != nil:
			return nil, nil, fmt.Errorf("%s: %w", k.label(), err)
		case note != "":
			notes = append(notes, note)
		}
		keys = append(keys, c)
	}
	switch {
	case len(keys) > 0:
		return keys, notes, nil
	case len(notes) > 0:
		return nil, nil, errors.New(strings.Join(notes, "; "))
	}
	return nil, nil, errors.New("the store has no private key")
}

// load decrypts a key, and finds its certificate.
func (k *storedKey) load(
	passwords []string, work *budget,
) (c tls.Certificate, note string, err error) {
	der := k.plain
	if der == nil {
		der, err = k.encrypted.decrypt(passwords, work)
		switch {
		case errors.Is(err, errPassword):
			return c, "", errors.New("it cannot be decrypted with the store password or the key password: " +
				"set ssl.key.password to the key's password")
		case err != nil:
			return c, "", fmt.Errorf("it cannot be decrypted: %w", err)
		}
	}
	key, err := privateKey(der)
	if err != nil {
		return c, "", err
	}
	chain := k.chain
	if !k.ordered {
		chain = k.buildChain(key)
	}
	if len(chain) == 0 {
		return c, "", errors.New("the store has no certificate for it")
	}
	return pairWithChain(key, chain)
}

// buildChain returns the chain of a key, if the store has its certificate. It prefers the
// certificate that has the same identifier, because an older one may be for the same key.
func (k *storedKey) buildChain(key crypto.PrivateKey) []certificate {
	linked := func(c certificate) bool { return k.id != "" && c.id == k.id }
	own := slices.IndexFunc(k.chain, func(c certificate) bool {
		return linked(c) && isFor(key, &c)
	})
	if own < 0 {
		own = slices.IndexFunc(k.chain, func(c certificate) bool { return isFor(key, &c) })
	}
	if own < 0 {
		own = slices.IndexFunc(k.chain, linked) // to say what is wrong with it
	}
	if own < 0 {
		return nil
	}
	return followIssuers(k.chain[own], k.chain)
}

// Trusted returns the certificates that Java trusts in a store: those that were imported, and the
// own certificate of each key. password is nil if it is not set. JKS stores, and PKCS12 stores that
// are not encrypted, can be read without it. Their integrity is then not checked. The notes name
// the certificates that cannot be used, although others can.
func Trusted(
	kind string, data []byte, password *string,
) (trusted []*x509.Certificate, notes []string, err error) {
	if err := checkFormat(kind, data, "ssl.truststore.type"); err != nil {
		return nil, nil, err
	}
	if strings.EqualFold(kind, PEM) {
		return PEMTrusted(data)
	}
	store, err := readStore(data, password, newBudget())
	if err != nil {
		return nil, nil, err
	}
	all := store.trusted
	for _, k := range store.keys {
		own := 0
		if !k.ordered {
			own = slices.IndexFunc(k.chain, func(c certificate) bool {
				return k.id != "" && c.id == k.id
			})
		}
		if own >= 0 && own < len(k.chain) {
			all = append(all, k.chain[own])
		}
	}
	switch {
	case len(all) > 0:
		return selectAuthorities(all)
	case store.hidden:
		return nil, nil, NoTrustError("the certificates of the store are encrypted: set " +
			"ssl.truststore.password")
	case store.unmarked:
		return nil, nil, NoTrustError("the store marks no certificate as trusted, as Java " +
			"requires: import the certificates with keytool -importcert")
	}
	return nil, nil, NoTrustError("the store has no trusted certificate")
}

// NoTrustError says why a valid store yields no trusted certificate. Java loads such a store, and
// fails only when it verifies a peer.
type NoTrustError string

func (e NoTrustError) Error() string { return string(e) }

func readStore(data []byte, password *string, work *budget) (*contents, error) {
	if isJKS(data) {
		return readJKS(data, password)
	}
	return readPKCS12(data, password, work)
}

// checkFormat refuses data that is not of the stated type. The setting is named in errors.
func checkFormat(kind string, data []byte, setting string) error {
	if len(data) > maxSize {
		return fmt.Errorf("the store has %d bytes, more than the limit of %d", len(data), maxSize)
	}
	wantPEM := strings.EqualFold(kind, PEM)
	switch text := isPEM(data); {
	case len(data) == 0:
		return errors.New("the store is empty")
	case text && !wantPEM:
		return fmt.Errorf("this is PEM, not a %s store: set %s=PEM", strings.ToUpper(kind),
			setting)
	case wantPEM && isJKS(data):
		return fmt.Errorf("this is a JKS store, not PEM: set %s=JKS", setting)
	case !text && wantPEM && isSequence(data):
		return fmt.Errorf("this is a PKCS12 store, not PEM: set %s=PKCS12", setting)
	case !text && !wantPEM && !isJKS(data) && !isSequence(data):
		return errors.New("this is neither a PKCS12 nor a JKS store, or it is corrupt")
	}
	return Check(kind)
}
