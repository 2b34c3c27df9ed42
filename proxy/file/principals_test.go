package file

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"weir/security/securitytest"
)

// The proxy names users by the settings of the brokers.
func TestPrincipals(t *testing.T) {
	cluster := func(lines string) string {
		return write(t, "clusters:\n- upstream: [\"127.0.0.1:1\"]\n  listen: 127.0.0.1:0\n  "+lines+"\n")
	}
	f, err := Read(cluster("groups-claim: roles\n  principals-file: " + properties(t,
		"ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/L", "sasl.oauthbearer.sub.claim.name=email")))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	c := &f.Clusters[0]
	if name, err := c.CertificateNames.Name("CN=Ann,O=Example"); name != "ann" || err != nil {
		t.Errorf("certificate: %q, %v", name, err)
	}
	encode := base64.RawURLEncoding.EncodeToString
	token := "e30." + encode([]byte(`{"sub":"1","email":"ann@example.com","roles":["staff","admins"]}`)) + ".sig"
	if who := c.PassingLogins.Token(token); who == nil || who.Name != "ann@example.com" || fmt.Sprint(who.Groups) != "[staff admins]" {
		t.Errorf("token: %+v", who)
	}
	for _, bad := range []string{"opaque", "a.b.c", "e30.e30.sig", "e30." + encode([]byte(`{"email":["ann"]}`)) + "."} {
		if who := c.PassingLogins.Token(bad); who != nil {
			t.Errorf("token %q: %+v", bad, who)
		}
	}
	if c.PassingLogins.Ticket != nil {
		t.Error("tickets are read without a keytab")
	}
	for settings, want := range map[string]string{
		"ssl.principal.mapping.rules=RULE:(":                                              "ssl.principal.mapping.rules",
		"sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required keyTab=;": "sasl.jaas.config",
	} {
		err := Check(cluster("principals-file: " + properties(t, settings)))
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), ":4: ") {
			t.Errorf("%s: %v", settings, err)
		}
	}
}

// The check says for whom rules by user hold, if that is not obvious.
func TestUserHints(t *testing.T) {
	const rule = "\n  filters: [{read-only: {users: [ann]}}]"
	issuer := securitytest.NewIssuer(t, "ann", "secret")
	tokens := properties(t, "sasl.oauthbearer.jwks.endpoint.url="+issuer.KeysURL(), "sasl.oauthbearer.allow.unverified.audience=true",
		"sasl.oauthbearer.allow.unverified.issuer=true")
	for text, want := range map[string]string{
		"name: a":                                               "",
		"filters: [{read-only: {clients: [x]}}]":                "",
		"filters: [{read-only: {users: ['*']}}]":                "",
		"name: a" + rule:                                        "authenticate to the brokers with GSSAPI",
		"mode: single" + rule:                                   "all clients are unauthenticated",
		"sasl: {users: [{name: ann, password: secret}]}" + rule: "",
		"sasl: {mechanisms: [PLAIN, OAUTHBEARER], settings-file: " + tokens + ", users: [{name: ann, password: secret}]}" + rule: `user "ann" has a password here`,
	} {
		f, err := Read(write(t, "clusters:\n- upstream: [\"127.0.0.1:1\"]\n  listen: 127.0.0.1:0\n  "+text+"\n"))
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got := fmt.Sprint(f.hints); want == "" && len(f.hints) > 0 || !strings.Contains(got, want) {
			t.Errorf("%s: hints %s, want %q", text, got, want)
		}
		f.Close()
	}
}

// Only the settings that name users end connections when they change.
func TestNaming(t *testing.T) {
	naming := func(claim string, settings ...string) string {
		return must(Read(write(t, "clusters:\n- {upstream: [a:1], listen: ':1', groups-claim: "+claim+
			", principals-file: "+properties(t, settings...)+"}\n"))).Clusters[0].Naming
	}
	usual := naming("roles", "a=1")
	if naming("roles", "a=2") != usual || naming("groups", "a=1") == usual ||
		naming("roles", "sasl.oauthbearer.sub.claim.name=email") == usual {
		t.Errorf("the naming %s does not follow the settings", usual)
	}
}
