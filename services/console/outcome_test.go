package console

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
	"weir/config"
	"weir/internal/testkit/testwait"
	"weir/schema/remote"
)

func TestRepeatedChangesSayNothing(t *testing.T) {
	s := startWithSchemas(t, brokertest.Set("super.users", "User:ANONYMOUS"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	s.create("a", 1)
	s.produce(&kgo.Record{Topic: "a"}, &kgo.Record{Topic: "a"})
	s.commit("g", "a", 0)
	rule := []string{"permission", "allow", "principal", "ada", "operation", "read", "resource", "topic", "name", "a",
		"pattern", "literal"}
	quota := []string{"user", "ada", "client", "*", "limit", "producer_byte_rate", "value", "10 MB per second"}
	for _, c := range []struct {
		path   string
		fields []string
	}{
		{"/topics/a/settings", []string{"name", "segment.ms", "value", "7 days"}},
		{"/topics/a/settings", []string{"name", "segment.ms", "default", "1"}},
		{"/brokers/1", []string{"name", "log.roll.ms", "value", "1d", "broker", "1"}},
		{"/brokers/1", []string{"name", "log.roll.ms", "default", "1", "broker", "1"}},
		{"/brokers/1", []string{"name", "log.roll.ms", "value", "1d", "broker", ""}},
		{"/group/settings?id=g", []string{"name", "share.auto.offset.reset", "value", "latest"}},
		{"/group/settings?id=g", []string{"name", "share.auto.offset.reset", "default", "1"}},
		{"/group?id=g", []string{"to", "end"}},
		{"/topics/a/empty", []string{"offset", "a/0/1"}},
		{"/acls", rule}, {"/acls", append(rule, "action", "delete")},
		{"/quotas", quota}, {"/quotas", append(quota, "action", "delete")},
		{"/subject/new", []string{"subject", "s", "schema", orderV1, "action", "register"}},
		{"/subject?name=s", []string{"level", "BACKWARD"}},
		{"/subject?name=s", []string{"level", ""}},
	} {
		s.lacks(s.post(c.path, 200, c.fields...), "Nothing was")
		s.contains(s.post(c.path, 200, c.fields...), "Nothing was")
	}
	s.contains(s.post("/brokers/1", 200, "name", "log.roll.ms", "default", "1", "broker", "1"),
		"Nothing was changed: the value is set for all brokers.")
	s.contains(s.post("/brokers", 200, "action", "unlimit"), "No broker had a replication throttle.")
}

// commit commits an offset of a topic's first partition.
func (s *setup) commit(group, topic string, offset int64) {
	s.Helper()
	if err := s.admin.CommitAllOffsets(s.Context(), group, kadm.Offsets{topic: {0: {Topic: topic, At: offset}}}); err != nil {
		s.Fatal(err)
	}
}

func TestOutdatedPlansOfGroups(t *testing.T) {
	s := start(t)
	s.create("a", 1)
	s.create("b", 1)
	s.produce(&kgo.Record{Topic: "a"}, &kgo.Record{Topic: "a"})
	const reset, remove, removeOffsets = "/group/offsets?id=g&to=start", "/group/delete?id=g", "/group/delete?id=g&offsets-of=a"
	for _, path := range []string{reset, remove, removeOffsets} {
		s.commit("g", "a", 1)
		confirm := s.open(path)
		s.commit("g", "a", 2)
		s.contains(confirm(422), "a 0 2 2", "committed offsets changed", "nothing was changed")
		confirm = s.open(path)
		s.post("/group?id=g", 200, "action", "delete")
		s.contains(confirm(400), "The group was deleted after the page was shown")
		s.contains(s.get("/groups", 200), "No groups yet")
	}
	s.commit("g", "a", 1)
	confirm := s.open(reset)
	s.produce(&kgo.Record{Topic: "a"})
	s.contains(confirm(200), "The offsets were reset.")
	confirm = s.open(removeOffsets)
	s.commit("g", "b", 0)
	s.contains(confirm(200), "offsets were deleted.")
}

func TestResetCountsOnlyExistingRecords(t *testing.T) {
	for _, c := range []struct{ before, after, again, skipped int64 }{
		{-1, 100, 0, 60}, {-1, 40, 0, 0}, {10, 100, 0, 60}, {10, 40, 0, 0}, {70, 40, 30, 0}, {150, 90, 10, 0},
	} {
		change := offsetChange{Before: c.before, After: c.after, Start: 40, End: 100}
		if change.Again() != c.again || change.Skipped() != c.skipped {
			t.Errorf("%+v: reads %d again and skips %d", c, change.Again(), change.Skipped())
		}
	}
}

func TestOutdatedPlansOfUsers(t *testing.T) {
	s := start(t)
	s.post("/users/new", 200, "name", "ada", "password", "hush")
	confirm := s.open("/users/delete?name=ada")
	s.post("/users", 200, "name", "ada", "mechanisms", "SCRAM-SHA-256")
	s.contains(confirm(422), "mechanisms changed", "ada SCRAM-SHA-512")
	s.open("/users/delete?name=ada")(200)
	s.contains(s.post("/users/new", 422, "name", "ada", "password", "new", "replace", "1", shownField, "SCRAM-SHA-512"),
		"The user was deleted after the page was shown")
}

func TestOutdatedPlansOfMoves(t *testing.T) {
	if testing.Short() {
		t.Skip("starting four brokers is too slow for -short")
	}
	all := brokertest.StartCluster(t, 4)
	s := show(t, Config{}, all.Addrs()[0])
	s.createOn("orders", 1, 2)
	testwait.For(t, all.Wait)
	move := func(fields string) {
		s.post("/move", 200, "move", fields)
		testwait.Condition(t, "the reassignments have ended", func() bool {
			running, err := s.admin.ListPartitionReassignments(t.Context(), kadm.TopicsSet{"orders": {0: {}, 1: {}}})
			return err == nil && len(running) == 0
		})
		testwait.For(t, all.Wait)
	}
	confirm := s.open("/move?topic=orders&partition=0&broker=2")
	move("orders/0/1,2")
	s.contains(confirm(422), "replicas or min.insync.replicas changed")
	confirm = s.open("/move?topic=orders&partition=0&replicas=1")
	s.post("/topics/orders/settings", 200, "name", "min.insync.replicas", "value", "2")
	testwait.For(t, all.Wait)
	s.contains(confirm(422), "replicas or min.insync.replicas changed")

	if err := all.Stop(4); err != nil { // moves to it do not end
		t.Fatal(err)
	}
	s.contains(s.post("/move", 422, "move", "orders/0/4,1 orders/1/4 orders/7/4"), "Only 2 of 3 partitions are being reassigned.")
	confirm = s.open("/brokers/cancel")
	s.post("/move", 200, "move", "orders/1/4,3")
	s.contains(confirm(422), "orders-1 got other brokers")
	confirm = s.open("/brokers/cancel")
	s.post("/brokers", 200, "partition", "orders/0")
	s.contains(confirm(200), "The reassignment was cancelled. Other reassignments had already ended")
}

func TestCheckSaysWhatWasChecked(t *testing.T) {
	s := startWithSchemas(t)
	const file = "syntax = \"proto3\";\nimport \"b.proto\";\nmessage A {\n\t// the key\n\tstring id = 1;\n\tB b = 2;\n"
	s.register("b", remote.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message B {}`})
	check := func(text string) string {
		return s.post("/subject/new?name=a", 200, "type", "PROTOBUF", "schema", text, "references", "b.proto = b 1")
	}
	s.register("a", remote.Schema{Type: "PROTOBUF", Text: file + "}", References: []remote.Reference{{Name: "b.proto", Subject: "b", Version: 1}}})
	s.contains(check(file+"}"), "Version 1 already has this schema.")
	added := check(file + "\tint32 n = 3;\n}")
	s.contains(added, "is compatible", "+ int32 n = 3;")
	s.lacks(added, "- string id", "+ // the key")
	otherType := s.post("/subject/new?name=a", 200, "type", "AVRO", "schema", orderV1)
	s.contains(otherType, "different schema type")
	s.lacks(otherType, "validateFields")
	s.post("/subject?name=a", 200, "level", "NONE")
	s.contains(s.post("/subject/new?name=a", 200, "type", "AVRO", "schema", orderV1), "not checked, because the level is NONE")
}

func TestErrorsInPlainWords(t *testing.T) {
	s, r := &setup{T: t}, httptest.NewRequest(http.MethodPost, "/create", nil)
	for _, err := range []error{fmt.Errorf("x: %w", context.DeadlineExceeded), kerr.RequestTimedOut,
		client.Failure(kerr.NotController.Code, nil)} {
		s.contains(problemOf(explainChange(r, err)), "no quorum", "may still be made")
	}
	s.lacks(problemOf(kerr.InvalidPartitions), "INVALID_PARTITIONS")
}

func TestFormsAcceptPrintedAmounts(t *testing.T) {
	for to, at := range map[string]string{"offset": count(1234567), "time": "2023-11-14 22:13:20.000 UTC"} {
		got, err := parseTarget(url.Values{"to": {to}, "at": {at}, "zone": {"-120"}}, "")
		if err != nil || got.Offset != 1234567 && !got.Since.Equal(timeAt(0)) {
			t.Errorf("%s: %+v, %v", at, got, err)
		}
	}
	for _, name := range []string{"retention.ms", "retention.bytes"} {
		for n := int64(1000); n > 0 && n < 1<<61; n *= 3 {
			words := amountInWords(name, fmt.Sprint(n))
			if words != "" && config.ParseAmount(name, words) == words || words == "" && n < 1e12 {
				t.Errorf("%s=%d is printed as %q, which its form does not accept", name, n, words)
			}
		}
	}
}
