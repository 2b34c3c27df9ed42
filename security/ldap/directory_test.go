package ldap

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/testkit/testport"
	"weir/security"
	"weir/security/securitytest"
)

const people = `dn: dc=weir,dc=test
objectClass: dcObject
objectClass: organization
dc: weir
o: Weir

dn: ou=people,dc=weir,dc=test
objectClass: organizationalUnit
ou: people

dn: uid=alice,ou=people,dc=weir,dc=test
objectClass: inetOrgPerson
uid: alice
cn: Alice
sn: A
mail: alice@weir.test
userPassword: hush-alice

dn: uid=bob,ou=people,dc=weir,dc=test
objectClass: inetOrgPerson
uid: aaron
uid: bob
cn: Bob
sn: B
mail: alice@weir.test
userPassword: hush-bob

dn: cn=Dora Example,ou=people,dc=weir,dc=test
objectClass: inetOrgPerson
uid: Dora
cn: Dora Example
sn: D
mail: dora@weir.test
userPassword: hush-dora
`

// startServer runs OpenLDAP with these people, and returns its ports with and without TLS.
func startServer(t *testing.T, ca *securitytest.CA, access string) (withTLS, without string) {
	t.Helper()
	server, err := exec.LookPath("slapd")
	if err != nil {
		t.Skip("no LDAP server: install the Debian package slapd")
	}
	dir := t.TempDir()
	cert, key := ca.Issue(t, "ldap", "localhost")
	config := "include /etc/ldap/schema/core.schema\ninclude /etc/ldap/schema/cosine.schema\ninclude /etc/ldap/schema/inetorgperson.schema\n" +
		"modulepath /usr/lib/ldap\nmoduleload back_mdb\nTLSCACertificateFile " + ca.File + "\nTLSCertificateFile " + cert +
		"\nTLSCertificateKeyFile " + key + "\ndatabase mdb\nsuffix dc=weir,dc=test\ndirectory " + dir +
		"\n" + access + "\nrootdn cn=admin,dc=weir,dc=test\nrootpw hush-admin\npidfile " + filepath.Join(dir, "pid") + "\n"
	for name, text := range map[string]string{"slapd.conf": config, "people.ldif": people} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, "slapd.conf")
	if out, err := exec.Command("slapadd", "-f", file, "-l", filepath.Join(dir, "people.ldif")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for range 10 { // another program can take a port before the server does
		ports := testport.Free(t, 2)
		withTLS, without = strconv.Itoa(ports[0]), strconv.Itoa(ports[1])
		cmd := exec.Command(server, "-f", file, "-h", "ldaps://127.0.0.1:"+withTLS+" ldap://127.0.0.1:"+without, "-d", "0")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			cmd.Wait()
		}()
		t.Cleanup(func() {
			cmd.Process.Kill()
			<-ended
		})
		if isListening(t, filepath.Join(dir, "pid"), without, ended) {
			return withTLS, without
		}
	}
	t.Fatal("the LDAP server does not start")
	return "", ""
}

// isListening waits until the server accepts connections, or has ended. The server writes its pid
// when it has got its ports.
func isListening(t *testing.T, pid, port string, ended <-chan struct{}) bool {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(2 * time.Minute); ; {
		if _, err := os.Stat(pid); err == nil {
			if nc, err := net.Dial("tcp", "127.0.0.1:"+port); err == nil {
				nc.Close()
				return true
			}
		}
		select {
		case <-tick.C:
		case <-ended:
			return false
		case <-deadline:
			t.Fatal("the LDAP server neither listens nor ends")
		}
	}
}

func TestDirectory(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	withTLS, without := startServer(t, ca, "")
	trusts := func(ca *securitytest.CA) *security.TLS {
		loaded, err := security.LoadTLS(security.TLSFiles{CA: ca.File})
		if err != nil {
			t.Fatal(err)
		}
		return loaded
	}
	secure := trusts(ca).Client
	direct := Config{URL: "ldaps://localhost:" + withTLS, TLS: secure, UserDN: "uid=%s,ou=people,dc=weir,dc=test"}
	search := Config{URL: "ldap://localhost:" + without, TLS: secure, Base: "dc=weir,dc=test", Filter: "(uid=%s)",
		BindDN: "cn=admin,dc=weir,dc=test", BindPassword: "hush-admin"}
	byMail, wrongAdmin, untrusted := search, search, direct
	byMail.Filter = "(mail=%s)"
	wrongAdmin.BindPassword = "hush-hush"
	untrusted.TLS = trusts(securitytest.NewCA(t, t.TempDir(), "other")).Client
	down := direct
	down.URL = "ldaps://localhost:1"
	for _, c := range []struct {
		what           string
		config         Config
		name, password string
		want           string // "" for success
	}{
		{"by name", direct, "alice", "hush-alice", ""},
		{"by search", search, "bob", "hush-bob", ""},
		{"wrong password", direct, "alice", "hush-bob", ErrPassword.Error()},
		{"wrong password after a search", search, "alice", "hush-bob", ErrPassword.Error()},
		{"no such user", direct, "carol", "hush", ErrPassword.Error()},
		{"no such user in a search", search, "carol", "hush", ErrPassword.Error()},
		{"no password", direct, "alice", "", ErrPassword.Error()},
		{"a name with a pattern", search, "ali*", "hush-alice", ErrPassword.Error()},
		{"a name with a part of a DN", direct, "alice,ou=people", "hush-alice", ErrPassword.Error()},
		{"two users", byMail, "alice@weir.test", "hush-alice", ErrPassword.Error()},
		{"wrong login for the search", wrongAdmin, "alice", "hush-alice", "bind-dn"},
		{"another authority", untrusted, "alice", "hush-alice", "certificate"},
		{"no server", down, "alice", "hush-alice", "refused"},
	} {
		d, err := Open(c.config)
		if err != nil {
			t.Fatal(err)
		}
		user, err := d.Check(c.name, c.password)
		if want := strings.TrimPrefix(c.password, "hush-"); err == nil && user != want {
			t.Errorf("%s: the user is %q, want %q", c.what, user, want)
		}
		switch {
		case c.want == "" && err != nil, c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%s: error %v, want %q", c.what, err, c.want)
		case err != nil && strings.Contains(err.Error(), "hush"):
			t.Errorf("%s: the error has a password: %v", c.what, err)
		case errors.Is(err, ErrPassword) != (c.want == ErrPassword.Error()):
			t.Errorf("%s: %v", c.what, err)
		}
	}
}

// A user has one name, however the client spells it, and whatever the directory lets the user read.
func TestOneNamePerUser(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	loaded, err := security.LoadTLS(security.TLSFiles{CA: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	for what, access := range map[string]string{
		"default":            "",
		"only passwords":     "access to attrs=userPassword by anonymous auth\naccess to * by * none",
		"own entry":          "access to attrs=userPassword by anonymous auth\naccess to * by self read by * none",
		"searched, not read": "access to attrs=userPassword by anonymous auth\naccess to * by self read by * search",
	} {
		withTLS, _ := startServer(t, ca, access)
		byDN := Config{URL: "ldaps://localhost:" + withTLS, TLS: loaded.Client, UserDN: "uid=%s,ou=people,dc=weir,dc=test"}
		byCN, search := byDN, byDN
		byCN.UserDN = "cn=%s,ou=people,dc=weir,dc=test"
		search.UserDN, search.Base, search.Filter = "", "dc=weir,dc=test", "(|(uid=%s)(mail=%s))"
		search.BindDN, search.BindPassword = "cn=admin,dc=weir,dc=test", "hush-admin"
		byMail := search
		byMail.Filter = "(&(objectClass=person)(mail=%s@weir.test))"
		for _, c := range []struct {
			config                Config
			typed, password, want string
		}{
			{byDN, "BOB", "hush-bob", "bob"},
			{byDN, " bob ", "hush-bob", "bob"},
			{byCN, "dora  EXAMPLE", "hush-dora", "Dora Example"},
			{search, "Bob", "hush-bob", "bob"},
			{search, "AARON", "hush-bob", "bob"},
			{search, "dora", "hush-dora", "Dora"},
			{search, "Dora@weir.test", "hush-dora", "Dora"},
			{byMail, "DORA", "hush-dora", "dora"},
		} {
			d, err := Open(c.config)
			if err != nil {
				t.Fatal(err)
			}
			if user, err := d.Check(c.typed, c.password); user != c.want || err != nil {
				t.Errorf("%s: %q is the user %q, want %q (error: %v)", what, c.typed, user, c.want, err)
			}
		}
	}
}

func TestOpenRefuses(t *testing.T) {
	for want, c := range map[string]Config{
		"url must have":           {URL: "http://localhost", UserDN: "uid=%s"},
		"user-dn must contain":    {URL: "ldaps://localhost", UserDN: "uid=alice"},
		"filter must contain":     {URL: "ldaps://localhost", Base: "dc=x", Filter: "(uid=alice)"},
		"filter:":                 {URL: "ldaps://localhost", Base: "dc=x", Filter: "uid=%s)"},
		"user-dn and base are bo": {URL: "ldaps://localhost", Base: "dc=x", UserDN: "uid=%s"},
	} {
		if _, err := Open(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
