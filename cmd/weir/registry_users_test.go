package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/registry/confluent"
	"weir/security/acl"
	"weir/web"
)

// asAdmin are the client settings for a broker with plainUsers.
var asAdmin = []string{
	"security.protocol=SASL_PLAINTEXT",
	"sasl.mechanism=PLAIN",
	"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
		`username="admin" password="a";`,
}

// writeLines writes a file, and returns its name.
func writeLines(t *testing.T, lines ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestRegistryPermissions uses weir registry as users with different ACLs in the cluster.
func TestRegistryPermissions(t *testing.T) {
	_, broker, stopBroker := startBrokerWithRegistry(t, plainUsers...)
	for _, operation := range []string{"Read", "Write"} {
		code, _, errs := output(nil, "kafka-acls", "--bootstrap-server", broker, "--command-config",
			writeLines(t, asAdmin...), "--add", "--allow-principal", "User:bob", "--operation", operation,
			"--topic", "orders", "--resource-pattern-type", "prefixed")
		if code != 0 {
			t.Fatal(errs)
		}
	}
	users := writeLines(t, "admin: a", "bob: b")
	t.Setenv("SCHEMA_REGISTRY_OPTS", `-Djava.security.auth.login.config="`+writeLines(t,
		`Registry { org.eclipse.jetty.jaas.spi.PropertyFileLoginModule required file="`+users+`"; };`)+`"`)
	sets := []string{
		"authentication.method=BASIC", "authentication.realm=Registry", "super.users=User:admin",
		"confluent.schema.registry.authorizer.class=" + kafkaAuthorizer,
	}
	for _, setting := range asAdmin {
		sets = append(sets, "kafkastore."+setting)
	}
	url, stop := startRegistryProcess(t, broker, sets...)
	checkUsers(t, url+"/subjects/t-key/versions", []userRequest{
		{"", "", "POST", 401, "40101"},
		{"bob", "a", "POST", 401, "40101"},
		{"bob", "b", "POST", 403, "denied operation WRITE on subject t-key"},
		{"admin", "a", "POST", 200, `{"id":1}`},
		{"bob", "b", "GET", 403, "denied operation READ on subject t-key"},
	})
	checkUsers(t, url+"/subjects/orders-value/versions", []userRequest{
		{"bob", "b", "POST", 200, `{"id":1}`},
		{"bob", "b", "GET", 200, "[1]"},
	})
	checkUsers(t, url+"/subjects/orders-value", []userRequest{
		{"bob", "b", "DELETE", 403, "denied operation DELETE on subject orders-value"},
		{"admin", "a", "DELETE", 200, "[1]"},
	})
	stop()
	stopBroker()
}

// TestUnreadablePermissions starts a registry in front of a broker without an authorizer.
func TestUnreadablePermissions(t *testing.T) {
	t.Parallel()
	_, ready, _ := start(t, t.TempDir())
	address := regexp.MustCompile(`PLAINTEXT://([^,]+)`).FindStringSubmatch(ready)[1]
	code, _, errs := output(nil, "registry", "-b", address, "--listen", "127.0.0.1:0",
		"--set", "confluent.schema.registry.authorizer.class="+kafkaAuthorizer)
	if code != 1 || !strings.Contains(errs, "the cluster has no ACLs") {
		t.Errorf("exit %d: %s", code, errs)
	}
}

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

// permissions are those of a user: "READ orders" for a topic.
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
