package console

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The brokers authorize a redrive as the console's user.
func TestRedrive(t *testing.T) {
	admin := secured(t)
	admin.post("/users/new", 200, "name", "bob", "password", "hush")
	admin.post("/create", 200, "name", "orders")
	admin.post("/create", 200, "name", "dead")
	admin.importText("dead", `{"value":{"n":1},"headers":{"__connect.errors.topic":"orders","__connect.errors.partition":"0"}}
		{"value":{"n":2},"headers":{"__connect.errors.topic":"orders","__connect.errors.partition":"0"}}
		{"value":{"n":3}}`)
	admin.contains(admin.get("/topics/dead", 200), "Return dead letters")
	const path = "/topics/dead/redrive?where=n>1"
	admin.contains(admin.post(path, 200), "Would return 1 record", "excludes 1 record", "1 record cannot be returned", "/topics/dead/0/2", `"Ready":true`)
	admin.contains(admin.post("/topics/dead/redrive?where=n", 400), "is not a condition")

	bob := show(t, Config{Client: loginAs("bob")}, admin.brokers()...)
	bob.post(path, 403)
	admin.post("/acls", 200, "permission", "allow", "principal", "bob", "operation", "read", "resource", "topic",
		"name", "*", "pattern", "literal")
	bob.contains(bob.post(path+"&action=return", 200), "lacks")
	readOnly := show(t, Config{Client: loginAs("admin"), ReadOnly: true}, admin.brokers()...)
	readOnly.get(path, 403)
	readOnly.post(path+"&action=return", 403)
	admin.contains(admin.get("/topics/orders", 200), "No records yet")

	admin.contains(admin.post(path+"&action=return", 200), "Returned 1 record")
	admin.contains(admin.post(path+"&action=return", 200), "No records were returned.", "1 record cannot be returned")
	admin.contains(admin.get("/topics/orders?where=n=2", 200), "Found 1 record among 1 record.")
}

func TestRedriveSafeguards(t *testing.T) {
	admin := secured(t)
	admin.post("/create", 200, "name", "orders")
	admin.post("/create", 200, "name", "dead")
	admin.importText("dead", `{"key":"a","value":{"n":1},"headers":{"__connect.errors.topic":"orders"}}
		{"key":"b","value":{"n":2},"headers":{"__connect.errors.topic":"orders"}}`)
	const path = "/topics/dead/redrive?"
	admin.contains(admin.get("/topics/dead?where=n!=1,000", 200), "Write a number such as 1000")
	admin.contains(admin.post(path+"where=n!=1,000&action=return", 200), "has a mistaken value", "Write a number such as 1000")
	admin.contains(admin.post(path+"where=m!=1&action=return", 200), "no record has “m”", "Allow paths that no record has")
	admin.contains(admin.post(path+"where=m!=1&allow-missing-paths=1", 200), "Would return 2 records")
	admin.contains(admin.post(path+"where=n=1&action=return", 200), "Returned 1 record")
	admin.contains(admin.post(path+"action=return", 200), "Returned 1 record")
	admin.contains(admin.post(path+"again=1", 200), "Would return 2 records")

	for query, isPlan := range map[string]bool{"": false, "where=n=1&to=orders": false, "where=n=1&action=dry-run": true} {
		_, page, _ := strings.Cut(admin.source(path+query, 200), "<main")
		if strings.Contains(page, "Return the records") != isPlan || strings.Contains(page, "<input") == isPlan {
			t.Errorf("the page for %q mixes fields and confirmation", query)
		}
	}

	admin.contains(admin.source("/topics/dead?where=n>0&order=oldest&columns=n", 200), "/topics/dead/redrive?where=n%3e0")
	for query, label := range map[string]string{"key=a": "Key is", "text=n": "Contains", "partition=0": "Partition",
		"until=2200-01-01": "Until", "order=offset&at=1": "Offset or time", "order=time&at=1h": "Offset or time"} {
		page := admin.source("/topics/dead?where=n>0&"+query, 200)
		if admin.contains(page, "cannot keep “"+label+"”"); strings.Contains(page, "/redrive") {
			t.Errorf("the link to the redrive drops %s", query)
		}
	}
}

// Repeating the redrive of an earlier release converts its progress, usually without a record to return.
func TestRedriveConvertsProgress(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	s.create("dead", 1)
	for _, value := range []string{`{"n":1}`, `{"n":2}`, `{"n":3}`} {
		s.produce(&kgo.Record{Topic: "dead", Value: []byte(value),
			Headers: []kgo.RecordHeader{{Key: "__connect.errors.topic", Value: []byte("orders")}}})
	}
	for filter, next := range map[string]int64{"n < 3": 1, "n = 3": 3} {
		sum, offsets := sha256.Sum256([]byte("dead\n\n"+filter)), kadm.Offsets{}
		offsets.AddOffset("dead", 0, next, -1)
		if err := s.admin.CommitAllOffsets(t.Context(), fmt.Sprintf("weir-redrive-dead-%x", sum[:8]), offsets); err != nil {
			t.Fatal(err)
		}
	}
	const path = "/topics/dead/redrive?"
	s.contains(s.post(path, 200), "Repeat that redrive", `"Ready":false`)
	s.contains(s.post(path+"where=n<3", 200), "Repeat that redrive", "A run converts it", `"Ready":true`)
	s.contains(s.post(path+"where=n<3&action=return", 200), "now converted")
	s.contains(s.post(path+"where=n=3", 200), "No records would be returned", `"Ready":true`)
	s.contains(s.post(path+"where=n=3&action=return", 200), "No records were returned")
	s.contains(s.post(path+"where=n=3", 200), `"Ready":false`)
	s.contains(s.post(path+"action=return", 200), "Returned 1 record")
}

func TestRedriveSelectsLikeTheList(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	s.create("dead", 1)
	for _, value := range []string{`{"at":1767355200000}`, "\x00\x00\x00\x00\x01\x31\x2d\x00"} { // noon in UTC; 20,000,000
		s.produce(&kgo.Record{Topic: "dead", Value: []byte(value),
			Headers: []kgo.RecordHeader{{Key: "__connect.errors.topic", Value: []byte("orders")}}})
	}
	const query = "?where=at=2026-01-02+17:45&zone=-345"
	s.contains(s.source("/topics/dead"+query, 200), "/redrive?where=at%3d2026-01-02%2017%3a45&amp;zone=-345")
	s.contains(s.source("/topics/dead/redrive"+query, 200), `name="zone" value="-345"`)
	s.contains(s.post("/topics/dead/redrive"+query, 200), "Would return 1 record")
	s.contains(s.post("/topics/dead/redrive?where=@value=20000000", 200), "Would return 1 record")
}
