package security

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// keyPair is a certificate with its key.
type keyPair struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// issue creates a certificate. Without an issuer, it is self-signed.
func issue(issuer *keyPair, name string, serial int64, isCA bool, points ...string) *keyPair {
	c := &keyPair{key: ed25519.NewKeyFromSeed([]byte(strings.Repeat(name, 32)[:32])), Certificate: &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, CRLDistributionPoints: points,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: isCA, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
	}}
	if isCA {
		c.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	}
	if issuer == nil {
		issuer = c
	}
	der := must(x509.CreateCertificate(rand.Reader, c.Certificate, issuer.Certificate, c.key.Public(), issuer.key))
	c.Certificate = must(x509.ParseCertificate(der))
	return c
}

func (c *keyPair) pem() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
}

// list returns a revocation list that is valid for two days, from the given day on.
func (c *keyPair) list(day int, extensions []pkix.Extension, revoked ...*keyPair) string {
	from := time.Now().AddDate(0, 0, day)
	l := &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: from, NextUpdate: from.AddDate(0, 0, 2), ExtraExtensions: extensions,
	}
	for _, r := range revoked {
		l.RevokedCertificateEntries = append(l.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: r.SerialNumber, RevocationTime: from})
	}
	der := must(x509.CreateRevocationList(rand.Reader, l, c.Certificate, c.key))
	return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
}

// part returns the extension of a list that is published at url.
func part(url string, isCritical bool) []pkix.Extension {
	n := byte(len(url))
	value := append([]byte{0x30, n + 6, 0xa0, n + 4, 0xa0, n + 2, 0x86, n}, url...)
	return []pkix.Extension{{Id: oidIssuingDistributionPoint, Critical: isCritical, Value: value}}
}

// Clients are accepted if openssl verify -crl_check_all accepts them. The expected results are
// compared with it if it is installed.
func TestRevocationAgreesWithOpenSSL(t *testing.T) {
	const valid, expired, future = -1, -5, 1
	const one, two = "http://ca.example/1.crl", "http://ca.example/2.crl"
	root := issue(nil, "root", 1, true)
	middle := issue(root, "middle", 2, true)
	issuing := issue(middle, "issuing", 3, true)
	alice, bob := issue(issuing, "alice", 4, false), issue(issuing, "bob", 5, false, two)
	trusted := issuing.pem() + middle.pem() + root.pem()
	ofRoot, ofMiddle, ofIssuing := root.list(valid, nil), middle.list(valid, nil), issuing.list(valid, nil)
	above := ofRoot + ofMiddle
	only := func(p issuingPoint) []pkix.Extension {
		return []pkix.Extension{{Id: oidIssuingDistributionPoint, Value: must(asn1.Marshal(p))}}
	}
	first := issuing.list(valid, part(one, true))
	for name, c := range map[string]struct {
		client   *keyPair
		lists    string
		accepted bool
		note     string
	}{
		"nothing is revoked":      {alice, above + ofIssuing, true, ""},
		"the issuer is revoked":   {alice, ofRoot + middle.list(valid, nil, issuing) + ofIssuing, false, "CN=issuing is revoked"},
		"its issuer is revoked":   {alice, root.list(valid, nil, middle) + ofMiddle + ofIssuing, false, "CN=middle is revoked"},
		"the root is revoked":     {alice, root.list(valid, nil, root) + ofMiddle + ofIssuing, false, "CN=root is revoked"},
		"the root has no list":    {alice, ofMiddle + ofIssuing, false, "no revocation list of CN=root"},
		"the root's list expired": {alice, root.list(expired, nil) + ofMiddle + ofIssuing, false, "valid until"},
		"a list of the future":    {alice, above + issuing.list(future, nil), false, "not valid before"},
		"both parts":              {bob, above + first + issuing.list(valid, part(two, true)), true, ""},
		"revoked in its part":     {bob, above + first + issuing.list(valid, part(two, true), bob), false, ""},
		"its part has expired":    {bob, above + first + issuing.list(expired, part(two, true)), false, "valid until"},
		"its part is missing":     {bob, above + first, false, ""},
		"a part, not critical":    {bob, above + issuing.list(valid, part(one, false)), false, ""},
		"another part expired":    {bob, above + issuing.list(expired, part(one, true)) + issuing.list(valid, part(two, true)), true, "valid until"},
		"a whole list and a part": {bob, above + ofIssuing + first, true, ""},
		"in no part":              {alice, above + first, false, ""},
		"a list of users":         {alice, above + issuing.list(valid, only(issuingPoint{OnlyUsers: true})), true, ""},
		"a list of authorities":   {alice, above + issuing.list(valid, only(issuingPoint{OnlyCAs: true})), false, ""},
	} {
		dir := t.TempDir()
		for file, text := range map[string]string{"ca": trusted, "lists": c.lists, "client": c.client.pem()} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s := must(LoadTLS(TLSFiles{CA: filepath.Join(dir, "ca"), RevocationLists: []string{filepath.Join(dir, "lists")}}))
		loaded := s.latest.Load()
		err := loaded.checkRevoked(tls.ConnectionState{
			PeerCertificates: []*x509.Certificate{c.client.Certificate},
			VerifiedChains:   must(c.client.Verify(x509.VerifyOptions{Roots: loaded.ca})),
		})
		if (err == nil) != c.accepted {
			t.Errorf("%s: error %v", name, err)
		}
		if notes := strings.Join(s.Notes(), "\n"); !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%s: notes %q, want %q", name, notes, c.note)
		}
		if _, err := exec.LookPath("openssl"); err != nil || testing.Short() {
			continue
		}
		oracle := exec.Command("openssl", "verify", "-crl_check_all", "-CAfile", "ca", "-CRLfile", "lists", "client")
		oracle.Dir = dir
		if said, err := oracle.CombinedOutput(); (err == nil) != c.accepted {
			t.Errorf("%s: openssl: %s", name, said)
		}
	}
}
