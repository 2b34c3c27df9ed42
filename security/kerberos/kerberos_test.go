//go:build !weir_lean

package kerberos

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/credentials"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"weir/security/jaas"
	"weir/security/sasl"
)

const realm = "WEIR.TEST"

// setUp writes krb5.conf and a keytab, and returns the settings of both sides.
func setUp(t testing.TB) (Config, *keytab.Keytab) {
	t.Helper()
	dir := t.TempDir()
	realms := filepath.Join(dir, "krb5.conf")
	text := "[libdefaults]\n default_realm = " + realm + "\n dns_lookup_kdc = false\n[realms]\n " + realm + " = {\n  kdc = 127.0.0.1:1\n }\n"
	if err := os.WriteFile(realms, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	keys := keytab.New()
	for _, name := range []string{"kafka/localhost", "alice"} {
		if err := keys.AddEntry(name, realm, "hush", time.Now(), 1, etypeID.AES256_CTS_HMAC_SHA1_96); err != nil {
			t.Fatal(err)
		}
	}
	var b bytes.Buffer
	if _, err := keys.Write(&b); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "keytab")
	if err := os.WriteFile(path, b.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return Config{
		Get: func(name string) (string, bool) { return "kafka", name == "sasl.kerberos.service.name" },
		Module: jaas.Module{Name: jaas.Kerberos, Options: map[string]string{
			"useKeyTab": "true", "keyTab": path, "principal": "kafka/localhost@" + realm}},
		Property: func(name string) (string, bool) { return realms, name == "java.security.krb5.conf" },
	}, keys
}

// issue makes a ticket of alice for the server, as a KDC does.
func issue(t testing.TB, keys *keytab.Keytab, lifetime time.Duration) (messages.Ticket, types.EncryptionKey) {
	t.Helper()
	now := time.Now().UTC()
	ticket, key, err := messages.NewTicket(types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, "alice"), realm,
		types.NewPrincipalName(nametype.KRB_NT_SRV_INST, "kafka/localhost"), realm, types.NewKrbFlags(), keys,
		etypeID.AES256_CTS_HMAC_SHA1_96, 1, now, now, now.Add(lifetime), now.Add(lifetime))
	if err != nil {
		t.Fatal(err)
	}
	return ticket, key
}

func TestLogin(t *testing.T) {
	c, keys := setUp(t)
	s, err := NewServer(c)
	if err != nil {
		t.Fatal(err)
	}
	ticket, key := issue(t, keys, time.Hour)
	client, first, err := begin(credentials.New("alice", realm), ticket, key)
	if err != nil {
		t.Fatal(err)
	}
	server := s.Begin()
	offer, _, err := server.Step(first)
	if err != nil {
		t.Fatal(err)
	}
	done, choice, err := client.Challenge(offer)
	if err != nil || !done {
		t.Fatal(done, err)
	}
	if _, who, err := server.Step(choice); err != nil || who == nil || who.Name != "alice" {
		t.Errorf("logged in as %+v, error %v", who, err)
	}
	for name, x := range map[string]struct{ first, second []byte }{
		"a copy of the request": {first, nil},
		"a damaged request":     {first[:len(first)-20], nil},
		"no request":            {nil, nil},
		"another mechanism":     {[]byte("\x00alice\x00hush"), nil},
	} {
		if _, who, err := s.Begin().Step(x.first); err == nil || who != nil {
			t.Errorf("%s: %+v, %v", name, who, err)
		}
	}
	// The choice of another login has another key.
	ticket, key = issue(t, keys, time.Hour)
	if _, first, err = begin(credentials.New("alice", realm), ticket, key); err != nil {
		t.Fatal(err)
	}
	server = s.Begin()
	if _, _, err := server.Step(first); err != nil {
		t.Fatal(err)
	}
	if _, who, err := server.Step(choice); err == nil || who != nil {
		t.Errorf("the choice of another login: %+v, %v", who, err)
	}
	ticket, key = issue(t, keys, -time.Hour)
	if _, first, err = begin(credentials.New("alice", realm), ticket, key); err != nil {
		t.Fatal(err)
	}
	_, _, err = s.Begin().Step(first)
	if refusal, ok := err.(*sasl.Refusal); !ok || !strings.Contains(refusal.Reason, "expired") || refusal.Public != "" {
		t.Errorf("an expired ticket: %v", err)
	}
}

func TestMistakes(t *testing.T) {
	c, _ := setUp(t)
	with := func(option, value string) Config {
		changed := c
		changed.Module.Options = map[string]string{}
		for k, v := range c.Module.Options {
			changed.Module.Options[k] = v
		}
		changed.Module.Options[option] = value
		return changed
	}
	plain := c
	plain.Module.Name = jaas.Plain
	for want, c := range map[string]Config{
		"needs the login module":        plain,
		"no/keytab":                     with("keyTab", "/no/keytab"),
		"neither useKeyTab":             with("useKeyTab", "false"),
		"has no principal":              with("principal", ""),
		"option serviceName of the log": with("serviceName", "other"),
	} {
		if _, err := NewClient(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	noFile := c
	noFile.Property = func(string) (string, bool) { return "/no/krb5.conf", true }
	if _, err := NewServer(noFile); err == nil || !strings.Contains(err.Error(), "/no/krb5.conf") {
		t.Error(err)
	}
}

// No KDC listens at the address: the error says so, and a context ends the wait.
func TestNoKDC(t *testing.T) {
	c, _ := setUp(t)
	client, err := NewClient(c)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := client.Authenticate(t.Context(), "localhost:9092"); err == nil || !strings.Contains(err.Error(), "no KDC of WEIR.TEST responds at 127.0.0.1:1") {
		t.Error(err)
	}
}

func FuzzStep(f *testing.F) {
	c, keys := setUp(f)
	s, err := NewServer(c)
	if err != nil {
		f.Fatal(err)
	}
	ticket, key := issue(f, keys, time.Hour)
	_, first, err := begin(credentials.New("alice", realm), ticket, key)
	if err != nil {
		f.Fatal(err)
	}
	signed, err := wrap(layers, key, 1, false)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(first, signed)
	f.Add([]byte{0x60, 0}, []byte{5, 4})
	f.Fuzz(func(t *testing.T, first, second []byte) {
		e := s.Begin()
		if _, who, err := e.Step(first); err == nil && who == nil {
			_, _, _ = e.Step(second)
		}
		_, _ = unwrap(second, key, false)
	})
}
