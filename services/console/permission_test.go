package console

import (
	"fmt"
	"testing"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/report/status"
)

// secured starts a cluster that checks permissions, and returns the console of its super user.
func secured(t *testing.T) *setup {
	t.Helper()
	return startWith(t, loginAs("admin"), withPermissions()...)
}

func withPermissions() []brokertest.Option {
	return []brokertest.Option{brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
		brokertest.Set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
		brokertest.Set("listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config", loginAs("admin")["sasl.jaas.config"]),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("super.users", "User:admin")}
}

func loginAs(user string) client.Properties {
	return client.Properties{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512",
		"sasl.jaas.config": fmt.Sprintf(
			`org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="hush";`, user)}
}

// A user with the permission Write alone can open the form and write a record. Other pages name the
// missing permission.
func TestOnlyWrite(t *testing.T) {
	admin := secured(t)
	admin.post("/users/new", 200, "name", "bob", "password", "hush")
	admin.post("/create", 200, "name", "payments")
	bob := show(t, Config{Client: loginAs("bob")}, admin.brokers()...)
	bob.contains(bob.get("/", 200), "No visible topics", "Describe permission")
	bob.contains(bob.get("/groups", 200), "No visible groups", "Describe permission")
	admin.contains(admin.get("/groups", 200), "No groups yet")
	bob.contains(bob.get("/topics/payments", 403), "Your user lacks Describe on topic payments.")

	admin.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "write", "resource", "topic",
		"name", "payments", "pattern", "literal")
	const lacksRead = "Your user lacks Read on the topic."
	for _, order := range []string{"newest", "oldest"} {
		bob.get("/topics/payments?order="+order, 200) // it is empty
	}
	written := bob.post("/topics/payments/produce", 403, "value", "paid")
	bob.contains(written, "The record was produced.", "Partition 0, offset 0", lacksRead)
	bob.lacks(written, "The request failed")
	for _, order := range []string{"newest", "oldest"} {
		page := bob.source("/topics/payments?order="+order, 403)
		bob.contains(page, `href="/topics/payments/produce"`, lacksRead)
	}
	bob.contains(bob.get("/brokers/1/partitions", 200), "The broker leads 1 partition, and stores 1 replica.", "payments 0 leader –")
	bob.contains(bob.get("/move?topic=payments&partition=0", 200), "the partition already has this assignment", "1 1 1 –")
	for path, want := range map[string]string{
		"/users":                            "Describe on the cluster",
		"/acls":                             "Describe on the cluster",
		"/quotas":                           "DescribeConfigs on the cluster",
		"/brokers/1":                        "DescribeConfigs on the cluster",
		"/topics/payments/settings":         "DescribeConfigs on the topic",
		"/group/settings?id=g":              "DescribeConfigs on the group",
		"/topics/payments/0/0/value":        "Read on the topic",
		"/topics/payments/file?":            "Read on the topic",
		"/topics/payments/produce?from=0/0": "Read on the topic",
	} {
		bob.contains(bob.get(path, 403), "Your user lacks "+want+".")
	}
	bob.contains(bob.get("/users?done=user", 403), "The password was set.", "The result cannot be shown")
	for path, want := range map[string]string{
		"/topics/payments/delete":     "Delete on the topic",
		"/topics/payments/partitions": "Alter on the topic",
		"/create":                     "Create on the cluster or on the topic",
	} {
		bob.contains(bob.post(path, 422, "name", "x", "partitions", "3"), "Your user lacks "+want+".")
	}
}

func TestDeleteACLByExactName(t *testing.T) {
	s := secured(t)
	acl := []string{"permission", "deny", "principal", "bob", "operation", "read", "resource", "topic", "pattern", "literal"}
	s.post("/acls", 200, append(acl, "name", "salaries")...)
	s.contains(s.post("/acls", 200, append(acl, "name", " salaries", "action", "delete")...), "salaries")
}

// Describe on the cluster does not reveal topics.
func TestHiddenTopics(t *testing.T) {
	admin := secured(t)
	admin.post("/users/new", 200, "name", "bob", "password", "hush")
	admin.post("/create", 200, "name", "payments", "partitions", "7")
	allow := []string{"permission", "allow", "principal", "bob", "operation", "describe", "pattern", "literal"}
	bob := show(t, Config{Client: loginAs("bob")}, admin.brokers()...)
	bob.contains(bob.get("/brokers", 200), "under-replicated partitions unknown")
	admin.post("/acls", 200, append(allow, "resource", "cluster")...)
	bob.contains(bob.get("/", 200), "No visible topics")
	bob.contains(bob.get("/brokers", 200), "voter 7 7", "counted, but not listed")
	admin.post("/create", 200, "name", "orders")
	admin.post("/acls", 200, append(allow, "resource", "topic", "name", "orders")...)
	// Each console's client caches metadata for a moment.
	bob.awaitText("/", "orders")
	admin.awaitText("/", "orders")
	for _, path := range []string{"/", "/brokers/1/partitions", "/move"} {
		bob.contains(bob.get(path, 200), "omits any topics")
		admin.lacks(admin.get(path, 200), "omits any topics")
	}
	p := &brokersPage{State: &client.ClusterState{}}
	p.State.Partial, p.State.Totals = true, &status.Totals{UnderReplicated: 8}
	if n := p.Trouble(); n != 8 {
		t.Errorf("the page counts %d of 8 hidden under-replicated partitions", n)
	}
}

// A standalone console cannot know whether the user has Delete on the cluster, which allows no deletion of records.
func TestPlansNameTheLackOfDelete(t *testing.T) {
	admin := secured(t)
	admin.post("/users/new", 200, "name", "bob", "password", "hush")
	admin.post("/create", 200, "name", "a")
	admin.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "read", "resource", "topic",
		"name", "a", "pattern", "literal")
	bob := show(t, Config{Client: loginAs("bob")}, admin.brokers()...)
	bob.contains(bob.get("/topics/a/empty?to=end", 403), "lacks Delete on the topic.")
	bob.contains(bob.get("/topics/a/delete", 200), "unless it has Delete on the cluster")
	admin.lacks(admin.get("/topics/a/delete", 200), "lacks Delete")
}
