package security

import (
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/security/securitytest"
)

// Several files, in PEM and DER, have the lists of several authorities. Each authority needs one
// that is not outdated.
func TestRevocationLists(t *testing.T) {
	dir := t.TempDir()
	one, two := securitytest.NewCA(t, dir, "one"), securitytest.NewCA(t, dir, "two")
	cert, key := one.Issue(t, "server", "kafka.test")
	both := filepath.Join(dir, "both.pem")
	var trusted []byte
	for _, ca := range []*securitytest.CA{one, two} {
		text, err := os.ReadFile(ca.File)
		if err != nil {
			t.Fatal(err)
		}
		trusted = append(trusted, text...)
	}
	save := func(name string, content []byte) string {
		t.Helper()
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	save("both.pem", trusted)
	asPEM := func(der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}) }
	files := map[string]TLSFiles{}
	for name, ca := range map[string]*securitytest.CA{"alice": one, "mallory": one, "bob": two} {
		c, k := ca.Issue(t, name)
		files[name] = TLSFiles{Cert: c, Key: k, CA: one.File}
	}
	later, earlier := time.Now().Add(time.Hour), time.Now().Add(-time.Minute)
	ofOne := save("one.der", one.Revoke(t, later, files["mallory"].Cert))
	ofTwo := asPEM(two.Revoke(t, later))
	for _, x := range []struct {
		lists    []string
		accepted string
		note     string
	}{
		{nil, "alice bob mallory", ""},
		{[]string{ofOne, save("two.pem", ofTwo)}, "alice bob", ""},
		{[]string{save("all.pem", slices.Concat(asPEM(one.Revoke(t, later)), ofTwo))}, "alice bob mallory", ""},
		{[]string{ofOne}, "alice", "there is no revocation list of CN=two"},
		{[]string{ofOne, save("old.pem", asPEM(two.Revoke(t, earlier)))}, "alice", "the revocation list of CN=two"},
		{[]string{ofOne, save("older.pem", asPEM(one.Revoke(t, earlier))), save("two.pem", ofTwo)}, "alice bob", ""},
	} {
		s, err := LoadTLS(TLSFiles{Cert: cert, Key: key, CA: both, RevocationLists: x.lists})
		if err != nil {
			t.Fatal(err)
		}
		if notes := strings.Join(s.Notes(), "\n"); !strings.Contains(notes, x.note) || x.note == "" && notes != "" {
			t.Errorf("%v: notes %q, want %q", x.lists, notes, x.note)
		}
		server, err := s.Server()
		if err != nil {
			t.Fatal(err)
		}
		var accepted []string
		for _, name := range []string{"alice", "bob", "mallory"} {
			client, err := LoadTLS(files[name])
			if err != nil {
				t.Fatal(err)
			}
			if _, refused, _ := talk(t, server, client.Client("kafka.test")); refused == nil {
				accepted = append(accepted, name)
			}
		}
		if got := strings.Join(accepted, " "); got != x.accepted {
			t.Errorf("%v: accepts %s, want %s", x.lists, got, x.accepted)
		}
	}
	for _, f := range []TLSFiles{
		{CA: both, RevocationLists: []string{both}}, {CA: both, RevocationLists: []string{filepath.Join(dir, "none")}},
		{RevocationLists: []string{ofOne}}, {CertificateOptional: true},
		{CA: both, RevocationLists: []string{save("short.der", one.Revoke(t, later)[:50])}},
	} {
		if _, err := LoadTLS(f); err == nil {
			t.Errorf("accepted: %+v", f)
		}
	}
}

// The file has an authority, and its list of version 1 from OpenSSL 3.0, which revokes number 3.
func TestRevocationListOfVersion1(t *testing.T) {
	text, err := os.ReadFile("testdata/revoked-v1.pem")
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	authority, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	lists, err := parseRevocationLists(text)
	if err != nil {
		t.Fatal(err)
	}
	for number, isRevoked := range map[int64]bool{2: false, 3: true} {
		shown := &x509.Certificate{SerialNumber: big.NewInt(number)}
		if err := lists.checkCertificate(shown, authority, authority.NotBefore); (err != nil) != isRevoked {
			t.Errorf("number %d: error %v", number, err)
		}
	}
}
