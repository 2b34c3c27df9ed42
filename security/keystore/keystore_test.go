package keystore

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The stores in testdata were made by the keytool of Java 17: testdata/make.sh.

func read(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// chains prints the common names of each chain, as "one<ca two".
func chains(keys []tls.Certificate) string {
	var out []string
	for _, k := range keys {
		names := []string{k.Leaf.Subject.CommonName}
		for _, der := range k.Certificate[1:] {
			if c, err := x509.ParseCertificate(der); err == nil {
				names = append(names, c.Subject.CommonName)
			}
		}
		out = append(out, strings.Join(names, "<"))
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func TestKeys(t *testing.T) {
	for _, c := range []struct{ file, kind, store, key, want string }{
		{"keys.p12", PKCS12, "changeit", "", "one<ca two"},
		{"keys.jks", JKS, "changeit", "secret2", "one<ca two"},
		// Java reads both formats under both names.
		{"keys.p12", JKS, "changeit", "", "one<ca two"},
		{"keys.jks", PKCS12, "changeit", "secret2", "one<ca two"},
		{"single.p12", "pkcs12", "changeit", "", "one<ca"},
		{"ed25519.p12", PKCS12, "changeit", "", "only"},
		{"store.pem", PEM, "", "secret2", "one<ca"},
	} {
		keys, _, err := Keys(c.kind, read(t, c.file), c.store, c.key)
		if err != nil || chains(keys) != c.want {
			t.Errorf("%s as %s: %q, %v; want %q", c.file, c.kind, chains(keys), err, c.want)
		}
	}
}

func TestKeysRefused(t *testing.T) {
	for _, c := range []struct{ file, kind, store, key, want string }{
		{"keys.p12", PKCS12, "wrong", "", "password"},
		{"single.p12", PKCS12, "wrong", "", "password"},
		{"keys.jks", JKS, "wrong", "secret2", "password"},
		{"keys.jks", JKS, "changeit", "", "ssl.key.password"},
		{"store.pem", PEM, "", "", "set ssl.key.password"},
		{"store.pem", PEM, "", "wrong", "ssl.key.password"},
		{"trust.p12", PKCS12, "changeit", "", "private key"},
		{"trust.jks", JKS, "changeit", "", "no private key"},
		{"ca.pem", PEM, "", "", "no private key"},
		{"key.pem", PEM, "", "", "no certificate"},
		{"ca.pem", PKCS12, "changeit", "", "set ssl.keystore.type=PEM"},
		{"keys.p12", "BCFKS", "changeit", "", "not supported"},
	} {
		_, _, err := Keys(c.kind, read(t, c.file), c.store, c.key)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s as %s: %v, want %q", c.file, c.kind, err, c.want)
		}
		if err != nil && (strings.Contains(err.Error(), "changeit") || strings.Contains(err.Error(), "secret2")) {
			t.Errorf("a password is in the error: %v", err)
		}
	}
}

func TestTrusted(t *testing.T) {
	password := "changeit"
	for _, c := range []struct {
		file, kind string
		password   *string
		want       string
	}{
		{"trust.p12", PKCS12, &password, "ca one"},
		{"trust.p12", JKS, &password, "ca one"},
		{"trust.jks", JKS, &password, "ca one"},
		{"trust.jks", JKS, nil, "ca one"},
		{"keys.jks", JKS, &password, "ca one two"},
		{"keys.p12", PKCS12, &password, "ca one two"},
		{"single.p12", PKCS12, &password, "one"},
		{"ca.pem", PEM, nil, "ca"},
		{"chain.pem", PEM, nil, "ca one"},
	} {
		certs, _, err := Trusted(c.kind, read(t, c.file), c.password)
		var names []string
		for _, x := range certs {
			names = append(names, x.Subject.CommonName)
		}
		slices.Sort(names)
		if got := strings.Join(names, " "); err != nil || got != c.want {
			t.Errorf("%s as %s: %q, %v; want %q", c.file, c.kind, got, err, c.want)
		}
	}
	wrong := "wrong"
	for _, c := range []struct {
		file, kind string
		password   *string
	}{{"trust.p12", PKCS12, nil}, {"trust.p12", PKCS12, &wrong}, {"trust.jks", JKS, &wrong}, {"key.pem", PEM, nil}} {
		if certs, _, err := Trusted(c.kind, read(t, c.file), c.password); err == nil {
			t.Errorf("%s: %d certificates", c.file, len(certs))
		}
	}
}

// A setting in a properties file often has PEM text on one line.
func TestPEMOnOneLine(t *testing.T) {
	key := strings.ReplaceAll(string(read(t, "key.pem")), "\n", " ")
	chain := strings.ReplaceAll(string(read(t, "chain.pem")), "\n", " ")
	keys, _, err := PEMKeys([]byte(key), []byte(chain), "")
	if err != nil || chains(keys) != "one<ca" {
		t.Errorf("%q, %v", chains(keys), err)
	}
	if _, _, err := PEMKeys([]byte(key), read(t, "ca.pem"), ""); err == nil || !strings.Contains(err.Error(), "does not match") {
		t.Errorf("a key with the certificate of another: %v", err)
	}
}

// A damaged extension is ignored only if it does not limit what the certificate may be used for.
func TestDamagedExtensions(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	damage := func(id int, critical bool) pkix.Extension {
		return pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, id}, Critical: critical, Value: []byte("damaged")}
	}
	for _, c := range []struct {
		name       string
		extensions []pkix.Extension
		usable     bool
	}{
		{"alternative names", []pkix.Extension{damage(17, false)}, true},
		{"alternative names and the key's identifier", []pkix.Extension{damage(17, false), damage(14, false)}, true},
		{"critical alternative names", []pkix.Extension{damage(17, true)}, false},
		{"key usage", []pkix.Extension{damage(15, false)}, false},
		{"basic constraints", []pkix.Extension{damage(17, false), damage(19, false)}, false},
		{"name constraints", []pkix.Extension{damage(30, false)}, false},
		{"extended key usage", []pkix.Extension{damage(37, false)}, false},
	} {
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(1), ExtraExtensions: c.extensions},
			&x509.Certificate{Subject: pkix.Name{CommonName: "ca"}}, &key.PublicKey, key)
		if err != nil {
			t.Fatal(err)
		}
		got := readCertificate("", der)
		if got.fault == nil || (got.parsed != nil) != c.usable {
			t.Errorf("%s: usable %v, want %v: %v", c.name, got.parsed != nil, c.usable, got.fault)
		}
		if c.usable && !bytes.Equal(got.parsed.Raw, der) {
			t.Errorf("%s: the certificate has changed", c.name)
		}
	}
}

func FuzzKeys(f *testing.F) {
	for _, name := range []string{
		"ca.pem", "store.pem", "ed25519.p12", "trust.p12", "trust.jks", "stores/java-JCEKS", "stores/java-cacerts", "stores/pbmac1.p12",
		"stores/openssl-plain-nomac.p12", "stores/odd-uri.pem", "stores/odd-negative-serial.pem", "stores/pkcs8-v1-PBE-SHA1-3DES.pem",
	} {
		b, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	limit := maxRounds
	maxRounds = 50_000
	defer func() { maxRounds = limit }()
	f.Fuzz(func(t *testing.T, b []byte) {
		password := "changeit"
		for _, kind := range []string{PEM, JKS} {
			for _, stored := range []*string{&password, nil} {
				certs, _, err := Trusted(kind, b, stored)
				if (err == nil) != (len(certs) > 0) {
					t.Errorf("%s: %d certificates, %v", kind, len(certs), err)
				}
			}
			keys, _, err := Keys(kind, b, password, password)
			if (err == nil) != (len(keys) > 0) {
				t.Errorf("%s: %d keys, %v", kind, len(keys), err)
			}
		}
	})
}
