package keystore

import (
	"bytes"
	"crypto/subtle"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"unicode/utf16"
)

// The types of contents, and the types and attributes of their entries, which are called bags (RFC
// 7292). oidTrusted is Java's mark of a trusted certificate.
var (
	oidData          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidEncryptedData = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 6}
	oidKeyBag        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 1}
	oidShroudedBag   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
	oidCertBag       = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 3}
	oidX509          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 22, 1}
	oidFriendlyName  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 20}
	oidLocalKeyID    = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 21}
	oidTrusted       = asn1.ObjectIdentifier{2, 16, 840, 1, 113894, 746875, 1, 1}
	oidPBMAC1        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 14}
)

var errPKCS12 = errors.New("the PKCS12 store is corrupt")

type pfx struct {
	Version int
	Content content
	MAC     mac `asn1:"optional"`
}

type content struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue `asn1:"tag:0,explicit,optional"`
}

type mac struct {
	Digest struct {
		Algorithm pkix.AlgorithmIdentifier
		Sum       []byte
	}
	Salt   []byte
	Rounds int `asn1:"optional,default:1"`
}

type encryptedContent struct {
	Version int
	Info    struct {
		Type      asn1.ObjectIdentifier
		Algorithm pkix.AlgorithmIdentifier
		Data      asn1.RawValue `asn1:"optional"`
	}
}

type bag struct {
	ID         asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0,explicit"`
	Attributes []attribute   `asn1:"set,optional"`
}

type attribute struct {
	ID     asn1.ObjectIdentifier
	Values []asn1.RawValue `asn1:"set"`
}

// readPKCS12 reads the entries of a PKCS12 store. A store may have no digest and no encryption, and
// is then read with any password. Like Java, readPKCS12 skips encrypted contents if there is no
// password.
func readPKCS12(data []byte, password *string, work *budget) (*contents, error) {
	var file pfx
	var safe []byte
	if !parse(data, &file) || !file.Content.Type.Equal(oidData) ||
		!parse(file.Content.Value.Bytes, &safe) {
		return nil, errPKCS12
	}
	if password != nil && len(file.MAC.Digest.Algorithm.Algorithm) > 0 {
		if err := file.MAC.verify(safe, *password, work); err != nil {
			return nil, err
		}
	}
	var all []content
	if !parse(safe, &all) {
		return nil, errPKCS12
	}
	var bags []bag
	out := &contents{}
	for _, c := range all {
		plain, err := c.decrypt(password, work)
		switch {
		case errors.Is(err, errPassword):
			return nil, errStorePassword
		case err != nil:
			return nil, err
		case plain == nil:
			out.hidden = true
			continue
		}
		var some []bag
		if !parse(plain, &some) {
			return nil, errPKCS12
		}
		bags = append(bags, some...)
	}
	return out, out.addBags(bags)
}

// decrypt returns the entries in a content, or nil if it is encrypted and there is no password.
func (c *content) decrypt(password *string, work *budget) ([]byte, error) {
	switch {
	case c.Type.Equal(oidData):
		var plain []byte
		if !parse(c.Value.Bytes, &plain) {
			return nil, errPKCS12
		}
		return plain, nil
	case !c.Type.Equal(oidEncryptedData):
		return nil, fmt.Errorf("the PKCS12 store has the content type %s, which is not supported", c.Type)
	case password == nil:
		return nil, nil
	}
	var e encryptedContent
	if !parse(c.Value.Bytes, &e) {
		return nil, errPKCS12
	}
	data := e.Info.Data.Bytes
	if e.Info.Data.IsCompound { // BER: in pieces
		var pieces []byte
		for len(data) > 0 {
			var piece []byte
			rest, err := asn1.Unmarshal(data, &piece)
			if err != nil {
				return nil, errPKCS12
			}
			pieces = append(pieces, piece...)
			data = rest
		}
		data = pieces
	}
	return decrypt(e.Info.Algorithm, data, *password, work)
}

// verify compares the digest of the store, which depends on the password.
func (m *mac) verify(safe []byte, password string, work *budget) error {
	if m.Digest.Algorithm.Algorithm.Equal(oidPBMAC1) {
		return m.verifyPBMAC1(safe, password, work)
	}
	newHash, err := findHash(m.Digest.Algorithm.Algorithm)
	if err != nil {
		return err
	}
	if err := work.spend(m.Rounds); err != nil {
		return err
	}
	secrets := [][]byte{pkcs12Password(password)}
	if password == "" {
		secrets = append(secrets, nil) // as some programs encode it
	}
	for _, secret := range secrets {
		key := derivePKCS12(newHash, forMAC, secret, m.Salt, m.Rounds, newHash().Size())
		if subtle.ConstantTimeCompare(computeHMAC(newHash, key, safe), m.Digest.Sum) == 1 {
			return nil
		}
	}
	return errStorePassword
}

// verifyPBMAC1 compares the digest of newer programs (RFC 9579).
func (m *mac) verifyPBMAC1(safe []byte, password string, work *budget) error {
	var p struct{ Derivation, MAC pkix.AlgorithmIdentifier }
	if !parse(m.Digest.Algorithm.Parameters.FullBytes, &p) {
		return errPKCS12
	}
	newHash, err := findHash(p.MAC.Algorithm)
	if err != nil {
		return err
	}
	key, err := deriveKey(p.Derivation, password, newHash().Size(), work)
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(computeHMAC(newHash, key, safe), m.Digest.Sum) == 0 {
		return errStorePassword
	}
	return nil
}

// addBags adds the private keys and certificates. It ignores other entries, such as secret keys.
func (s *contents) addBags(bags []bag) error {
	var certs []certificate
	for i := range bags {
		b := &bags[i]
		switch {
		case b.ID.Equal(oidKeyBag):
			s.keys = append(s.keys, storedKey{name: b.name(), id: b.keyID(), plain: b.Value.Bytes})
		case b.ID.Equal(oidShroudedBag):
			key := storedKey{name: b.name(), id: b.keyID()}
			if !parse(b.Value.Bytes, &key.encrypted) {
				return errPKCS12
			}
			s.keys = append(s.keys, key)
		case b.ID.Equal(oidCertBag):
			var v content
			var der []byte
			if !parse(b.Value.Bytes, &v) {
				return errPKCS12
			}
			if !v.Type.Equal(oidX509) {
				continue
			}
			if !parse(v.Value.Bytes, &der) {
				return errPKCS12
			}
			c := readCertificate(b.name(), der)
			c.id = b.keyID()
			c.imported = b.attribute(oidTrusted) != nil
			certs = append(certs, c)
		}
	}
	// As in Java, a single key without an identifier belongs to the first certificate.
	if len(s.keys) == 1 && s.keys[0].id == "" && len(certs) > 0 && certs[0].id == "" {
		s.keys[0].id, certs[0].id = "1", "1"
	}
	for i := range s.keys {
		s.keys[i].chain = certs
	}
	for _, c := range certs {
		if c.imported {
			s.trusted = append(s.trusted, c)
		}
	}
	s.unmarked = len(certs) > 0 && len(s.keys) == 0 && len(s.trusted) == 0
	return nil
}

// attribute returns the first value of an attribute, or nil.
func (b *bag) attribute(id asn1.ObjectIdentifier) []byte {
	for _, a := range b.Attributes {
		if a.ID.Equal(id) && len(a.Values) > 0 {
			return a.Values[0].Bytes
		}
	}
	return nil
}

func (b *bag) keyID() string { return string(b.attribute(oidLocalKeyID)) }

func (b *bag) name() string {
	text := b.attribute(oidFriendlyName)
	var wide []uint16
	for i := 0; i+1 < len(text); i += 2 {
		wide = append(wide, uint16(text[i])<<8|uint16(text[i+1]))
	}
	return string(bytes.ToValidUTF8([]byte(string(utf16.Decode(wide))), nil))
}
