package clusteracl

import (
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/client"
	"weir/security/acl"
)

const withAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

func connect(t *testing.T, address string) *client.Client {
	t.Helper()
	c, err := client.New(client.Properties{"bootstrap.servers": address}, "test", io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func newAuthorizer(t *testing.T, superUsers, allowEveryone string) *Authorizer {
	t.Helper()
	rules, err := acl.NewRules(superUsers, allowEveryone)
	if err != nil {
		t.Fatal(err)
	}
	return New(rules, slog.New(slog.DiscardHandler))
}

func allow(t *testing.T, c *client.Client, name string, pattern kmsg.ACLResourcePatternType, e client.ACLEntry) {
	t.Helper()
	e.Host = "*"
	e.Permission = kmsg.ACLPermissionTypeAllow
	resource := client.ACLResource{Type: kmsg.ACLResourceTypeTopic, Name: &name, Pattern: pattern}
	if err := c.CreateACLs(t.Context(), resource, []client.ACLEntry{e}); err != nil {
		t.Fatal(err)
	}
}

// TestPermissions reads the ACLs of a broker, and reads them again after a change.
func TestPermissions(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("authorizer.class.name", withAuthorizer),
		brokertest.Set("super.users", "User:ANONYMOUS"))
	kafka := connect(t, b.Addr())
	allow(t, kafka, "orders", kmsg.ACLResourcePatternTypePrefixed,
		client.ACLEntry{Principal: "User:ada", Operation: kmsg.ACLOperationWrite})

	a := newAuthorizer(t, "User:root", "")
	ada := a.User("User:ada", "127.0.0.1")
	if ada.May(acl.Write, acl.Topic, "orders-value") {
		t.Error("ada has a permission before the ACLs are known")
	}
	if err := a.Load(t.Context(), kafka); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		principal string
		op        acl.Operation
		topic     string
		want      bool
	}{
		{"User:ada", acl.Write, "orders-value", true},
		{"User:ada", acl.Describe, "orders-value", true}, // Write includes Describe
		{"User:ada", acl.Read, "orders-value", false},
		{"User:ada", acl.Write, "other", false},
		{"User:bob", acl.Write, "orders-value", false},
		{"User:root", acl.Delete, "other", true},
	} {
		if got := a.User(x.principal, "127.0.0.1").May(x.op, acl.Topic, x.topic); got != x.want {
			t.Errorf("%s, %s on %s: got %t", x.principal, x.op, x.topic, got)
		}
	}

	allow(t, kafka, "other", kmsg.ACLResourcePatternTypeLiteral,
		client.ACLEntry{Principal: "User:ada", Operation: kmsg.ACLOperationRead})
	if err := a.Load(t.Context(), kafka); err != nil {
		t.Fatal(err)
	}
	if !ada.May(acl.Read, acl.Topic, "other") {
		t.Error("the new ACL has no effect")
	}
}

// TestUnreadableACLs checks that the reason says what to change.
func TestUnreadableACLs(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"": "has no ACLs: set authorizer.class.name",
		"authorizer.class.name=" + withAuthorizer + " super.users=User:other": "Describe on the cluster",
	} {
		var options []brokertest.Option
		for _, pair := range strings.Fields(settings) {
			name, value, _ := strings.Cut(pair, "=")
			options = append(options, brokertest.Set(name, value))
		}
		b := brokertest.Start(t, options...)
		a := newAuthorizer(t, "", "true")
		if err := a.Load(t.Context(), connect(t, b.Addr())); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", settings, err, want)
		}
		if a.User("User:ada", "127.0.0.1").May(acl.Read, acl.Topic, "t") {
			t.Errorf("%q: users have permissions without ACLs", settings)
		}
	}
}
