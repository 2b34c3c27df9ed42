//go:build !weir_lean

package kerberos

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Files that MIT Kerberos and the JDK accept, such as those that RHEL, Fedora and clients of
// FreeIPA and Active Directory have.
func TestRealmsFiles(t *testing.T) {
	const realms = "[realms]\nEXAMPLE.COM = {\n kdc = kdc.example.com:88\n}\n"
	all := []int32{etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128}
	dir := filepath.Join(t.TempDir(), "with a  space")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"freeipa": "[libdefaults]\ndefault_realm = EXAMPLE.COM\n" + realms, "crypto-policies.conf": "[libdefaults]\npermitted_enctypes = aes256-cts-hmac-sha384-192 camellia256-cts-cmac\n",
		"old.rpmsave": "[libdefaults]\ndefault_realm = OLD\n", ".hidden.conf": "no section",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for what, c := range map[string]struct {
		text  string
		kinds []int32
		kdcs  int
	}{
		"RHEL 9":   {"[libdefaults]\ndefault_realm = EXAMPLE.COM\ndns_canonicalize_hostname = fallback\nqualify_shortname = \"\"\n" + realms, all, 1},
		"includes": {"includedir " + dir + "/\nincludedir " + dir + "/none\n[libdefaults]\n forwardable = true\n", all[2:3], 1},
		"include":  {"include " + dir + "/freeipa\n[logging]\ndefault_realm = X\n", all, 1},
		"tab":      {"include\t" + dir + "/freeipa \n[appdefaults]\ninclude = no file\n", all, 1},
		"commas":   {"[libdefaults]\ndefault_realm = EXAMPLE.COM\npermitted_enctypes = aes256-cts,aes128-cts-hmac-sha1-96\n" + realms, all[:2], 1},
		"a list for the login": {"[libdefaults]\ndefault_realm = EXAMPLE.COM\ndefault_tkt_enctypes = aes128-cts\npermitted_enctypes = aes\n" + realms,
			all[1:2], 1},
		"KDCs in DNS": {"[libdefaults]\ndefault_realm = EXAMPLE.COM\n", all, 0},
	} {
		path := filepath.Join(t.TempDir(), "krb5.conf")
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		config := &Config{Property: func(string) (string, bool) { return path, true }}
		got, err := config.readRealms()
		if err != nil {
			t.Errorf("%s: %v", what, err)
			continue
		}
		d := got.LibDefaults
		if d.DefaultRealm != "EXAMPLE.COM" || !reflect.DeepEqual(d.DefaultTktEnctypeIDs, c.kinds) || !d.DNSLookupKDC {
			t.Errorf("%s: realm %q, encryption types %v, KDCs from DNS %v", what, d.DefaultRealm, d.DefaultTktEnctypeIDs, d.DNSLookupKDC)
		}
		if len(got.Realms) != c.kdcs {
			t.Errorf("%s: realms %+v", what, got.Realms)
		}
	}
	loop := filepath.Join(dir, "loop")
	if err := os.WriteFile(loop, []byte("include "+loop+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readRealmsFile(loop); err == nil || !strings.Contains(err.Error(), "include each other") {
		t.Errorf("a file that includes itself: %v", err)
	}
}

// A key with the version 0 fits the tickets of every version. Another key fits only its own.
func TestKeyWithoutVersion(t *testing.T) {
	service := types.NewPrincipalName(2, "kafka/localhost")
	for version, fits := range map[uint8]bool{0: true, 2: true, 3: false} {
		keys := keytab.New()
		if err := keys.AddEntry("kafka/localhost", realm, "secret", time.Now(), version, etypeID.AES256_CTS_HMAC_SHA1_96); err != nil {
			t.Fatal(err)
		}
		ticket := &messages.Ticket{Realm: realm, EncPart: types.EncryptedData{KVNO: 2, EType: etypeID.AES256_CTS_HMAC_SHA1_96}}
		if _, err := findKey(ticket, keys, &service); (err == nil) != fits {
			t.Errorf("a key of version %d for a ticket of version 2: %v", version, err)
		}
	}
}

func TestShortHostNames(t *testing.T) {
	for _, c := range []struct{ short, canonical, want string }{
		{"kafka1", "kafka1.example.com", "kafka1.example.com"}, {"KAFKA1", "kafka1.example.com", "kafka1.example.com"},
		{"kafka1", "lb.example.com", "kafka1"}, {"localhost", "localhost", "localhost"}, {"kafka", "kafka1.example.com", "kafka"}, {"kafka1", "", "kafka1"},
	} {
		if got := chooseName(c.short, c.canonical); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
