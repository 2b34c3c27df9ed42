package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// certificate is a certificate of a store. Java accepts certificates that crypto/x509 does not.
type certificate struct {
	der             []byte
	subject, issuer []byte
	parsed          *x509.Certificate // nil if the certificate cannot be used
	// fault is what crypto/x509 says about a certificate that does not follow the standard.
	// Programs written in Go refuse this certificate from others.
	fault    error
	alias    string // in the store
	id       string // links the certificate to its key in a PKCS12 store
	imported bool   // whether a PKCS12 store marks the certificate as trusted
}

// name returns the subject for messages.
func (c *certificate) name() string {
	var names pkix.RDNSequence
	if !parse(c.subject, &names) {
		return c.alias
	}
	return names.String()
}

var errCertificate = errors.New("the certificate is malformed")

// restrictions are the extensions that limit what a certificate may be used for, as the last number
// of 2.5.29.n: key usage, basic constraints, names, policies, and extended key usage.
var restrictions = []int{15, 19, 30, 32, 33, 36, 37, 54}

// encoding is a certificate in parts, which can be changed before crypto/x509 parses them.
type encoding struct {
	whole  struct{ Body, Algorithm, Signature asn1.RawValue }
	fields []asn1.RawValue // of the body
	serial int             // the index of the serial number
}

// split splits a certificate into its parts. It returns false if that is not possible.
func (e *encoding) split(der []byte) bool {
	if !parse(der, &e.whole) || !parse(e.whole.Body.FullBytes, &e.fields) {
		return false
	}
	if len(e.fields) > 0 && e.fields[0].Class == asn1.ClassContextSpecific {
		e.serial = 1 // after the version
	}
	return len(e.fields) >= e.serial+6
}

// readCertificate reads a certificate. Like Java, it accepts negative serial numbers, and ignores
// damaged extensions that are not critical. If the certificate restricts its own use in a damaged
// extension, it cannot be used.
func readCertificate(alias string, der []byte) certificate {
	c := certificate{alias: alias, der: der, fault: errCertificate}
	var e encoding
	if !e.split(der) {
		return c
	}
	c.issuer, c.subject = e.fields[e.serial+2].FullBytes, e.fields[e.serial+4].FullBytes
	if c.parsed, c.fault = x509.ParseCertificate(der); c.fault == nil {
		return c
	}
	if n := &e.fields[e.serial]; n.Tag == asn1.TagInteger && len(n.Bytes) > 0 &&
		n.Bytes[0] >= 0x80 {
		*n = asn1.RawValue{Tag: asn1.TagInteger, Bytes: append([]byte{0}, n.Bytes...)}
	}
	if c.parsed = parseFields(&e, e.fields); c.parsed == nil {
		c.parsed = parseWithoutDamage(&e)
	}
	if c.parsed != nil {
		c.parsed.Raw, c.parsed.RawTBSCertificate = der, e.whole.Body.FullBytes
	}
	return c
}

// parseFields parses a certificate with other fields. It returns nil if that fails.
func parseFields(e *encoding, fields []asn1.RawValue) *x509.Certificate {
	body, err := asn1.Marshal(fields)
	if err != nil {
		return nil
	}
	changed := e.whole
	changed.Body = asn1.RawValue{FullBytes: body}
	der, err := asn1.Marshal(changed)
	if err != nil {
		return nil
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		return nil
	}
	return parsed
}

// parseWithoutDamage parses a certificate without the extensions that crypto/x509 cannot parse. It
// returns nil if one of them must not be ignored.
func parseWithoutDamage(e *encoding) *x509.Certificate {
	const maxExtensions = 100 // each is parsed by itself
	last := len(e.fields) - 1
	field := e.fields[last]
	var all []asn1.RawValue
	if field.Class != asn1.ClassContextSpecific || field.Tag != 3 || !parse(field.Bytes, &all) ||
		len(all) > maxExtensions {
		return nil
	}
	parseWith := func(extensions []asn1.RawValue) *x509.Certificate {
		list, err := asn1.Marshal(extensions)
		if err != nil {
			return nil
		}
		fields := slices.Clone(e.fields[:last])
		if len(extensions) > 0 {
			fields = append(fields, asn1.RawValue{
				Class:      asn1.ClassContextSpecific,
				Tag:        3,
				IsCompound: true,
				Bytes:      list,
			})
		}
		return parseFields(e, fields)
	}
	var good []asn1.RawValue
	for _, extension := range all {
		var x pkix.Extension
		switch {
		case parseWith([]asn1.RawValue{extension}) != nil:
			good = append(good, extension)
		case !parse(extension.FullBytes, &x) || x.Critical || isRestriction(x.Id):
			return nil
		}
	}
	return parseWith(good)
}

func isRestriction(id asn1.ObjectIdentifier) bool {
	return len(id) == 4 && id[:3].Equal(asn1.ObjectIdentifier{2, 5, 29}) &&
		slices.Contains(restrictions, id[3])
}

// selectAuthorities returns the certificates to trust. A certificate that cannot be used is left
// out, with a note that says why: the others still work.
func selectAuthorities(all []certificate) (trusted []*x509.Certificate, notes []string, err error) {
	for _, c := range all {
		switch {
		case c.parsed == nil:
			notes = append(notes,
				fmt.Sprintf("the CA %q is not trusted, because Go cannot use its "+
					"certificate: %v", c.name(), c.fault))
			continue
		case c.fault != nil:
			notes = append(notes,
				fmt.Sprintf("the certificate of the CA %q is invalid (%v): a client or server that sends it "+
					"is rejected", c.name(), c.fault))
		}
		trusted = append(trusted, c.parsed)
	}
	if len(trusted) == 0 && len(notes) > 0 {
		return nil, nil, errors.New(strings.Join(notes, "; "))
	}
	return trusted, notes, nil
}

// pairWithChain returns a key with its certificate chain. The note is empty, or says what is wrong
// with the certificate.
func pairWithChain(
	key crypto.PrivateKey, chain []certificate,
) (pair tls.Certificate, note string, err error) {
	leaf := chain[0]
	if leaf.parsed == nil {
		return pair, "", fmt.Errorf("cannot use the certificate of %q: %w", leaf.name(),
			leaf.fault)
	}
	if !isFor(key, &leaf) {
		return pair, "", fmt.Errorf("the private key does not match the certificate of %q",
			leaf.name())
	}
	if leaf.fault != nil {
		note = fmt.Sprintf("the certificate of %q is invalid (%v): programs written in Go "+
			"reject it", leaf.name(), leaf.fault)
	}
	pair = tls.Certificate{PrivateKey: key, Leaf: leaf.parsed}
	for _, c := range chain {
		pair.Certificate = append(pair.Certificate, c.der)
	}
	return pair, note, nil
}

// isFor reports whether the certificate is for this key.
func isFor(key crypto.PrivateKey, c *certificate) bool {
	signer, ok := key.(crypto.Signer)
	if !ok || c.parsed == nil {
		return false
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.parsed.PublicKey)
}

// followIssuers returns a certificate, followed by those of its issuers that are in all. Java
// builds the chains of a PKCS12 store in the same way.
func followIssuers(first certificate, all []certificate) []certificate {
	const maxChain = 100
	chain := []certificate{first}
	for last := first; !bytes.Equal(last.issuer, last.subject) && len(chain) < maxChain; {
		i := slices.IndexFunc(all, func(c certificate) bool {
			return bytes.Equal(c.subject, last.issuer)
		})
		if i < 0 ||
			slices.ContainsFunc(chain, func(c certificate) bool {
				return bytes.Equal(c.der, all[i].der)
			}) {
			break // authorities can sign each other
		}
		last = all[i]
		chain = append(chain, last)
	}
	return chain
}
