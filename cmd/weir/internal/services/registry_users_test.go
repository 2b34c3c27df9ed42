package services

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"log/slog"
	"strings"
	"testing"

	"weir/config/confluent"
	"weir/security/acl"
	"weir/security/web"
)

// TestRegistryBeforePermissions checks that nobody may do anything before the ACLs are known.
func TestRegistryBeforePermissions(t *testing.T) {
	for class, isOpen := range map[string]bool{"": true, kafkaAuthorizer: false, topicAuthorizer: false} {
		users, err := openRegistryUsers(&confluent.Registry{Authorizer: class}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		user, err := users.permissionsOf(t.Context(), &web.Caller{})
		if (user != nil) != isOpen || (err == nil) != isOpen {
			t.Errorf("%q: got %v, %v", class, user, err)
		}
	}
}

// permissions are a user's permissions: "READ orders" for a topic.
type permissions string

// May implements registry.User.
func (p permissions) May(op acl.Operation, _ acl.Resource, name string) bool {
	return string(p) == op.String()+" "+name
}

// TestTopicUser checks the table of permissions in the documentation of Confluent's
// SimpleTopicAclAuthorizer.
func TestTopicUser(t *testing.T) {
	for _, x := range []struct {
		op      acl.Operation
		subject string
		needs   permissions
	}{
		{acl.Read, "orders-value", "READ orders"},
		{acl.Read, "orders-key", "READ orders"},
		{acl.Read, "a-key-value", "READ a-key"},
		{acl.Read, "com.example.Order", "READ com.example.Order"},
		{acl.Write, "orders-value", "WRITE orders"},
		{acl.Delete, "orders-value", "WRITE orders"},
		{acl.DescribeConfigs, "orders-value", "READ orders"},
		{acl.AlterConfigs, "orders-value", "WRITE orders"},
	} {
		if !(topicUser{x.needs, false}).May(x.op, acl.Topic, x.subject) {
			t.Errorf("%s on %s needs another permission than %s", x.op, x.subject, x.needs)
		}
		if (topicUser{permissions(""), false}).May(x.op, acl.Topic, x.subject) {
			t.Errorf("%s on %s needs no permission", x.op, x.subject)
		}
	}
	for _, isSuper := range []bool{false, true} {
		if (topicUser{nil, isSuper}).May(acl.AlterConfigs, acl.Cluster, "kafka-cluster") != isSuper {
			t.Errorf("super user %t: wrong answer for the settings of all subjects", isSuper)
		}
	}
}

// A standalone service admits the certificates that match its rules, and without rules all of its CA.
func TestStandaloneServicesNameCertificates(t *testing.T) {
	const only = "auth.ssl.principal.mapping.rules=RULE:^CN=(app)$/$1/"
	log := slog.New(slog.DiscardHandler)
	check := func(configs string, a web.Authenticator, want map[string]string) {
		t.Helper()
		for name, principal := range want {
			subject, _ := asn1.Marshal(pkix.Name{CommonName: name}.ToRDNSequence())
			who, err := a.Authenticate(t.Context(), web.Credentials{Verified: true, Certificates: []*x509.Certificate{{RawSubject: subject}}})
			if (err != nil) != (principal == "") || err == nil && who.Principal != principal {
				t.Errorf("%q: %s is %+v, %v, want %q", configs, name, who, err, principal)
			}
		}
	}
	all, some := map[string]string{"app": "User:CN=app"}, map[string]string{"app": "User:app", "other": ""}
	for configs, want := range map[string]map[string]string{"": all, only: some, "confluent.rest." + only: some} {
		f := RESTOptions{Sets: strings.Fields(configs), Server: "127.0.0.1:1", Listen: "127.0.0.1:0"}
		setup, err := f.Resolve(log, func(string) bool { return false })
		if err != nil {
			t.Fatal(err)
		}
		check(configs, setup.gate.Authenticator, want)
	}
	users, err := openRegistryUsers(&confluent.Registry{}, nil, log)
	if err != nil {
		t.Fatal(err)
	}
	check("weir registry", users.Authenticator, all)
}
