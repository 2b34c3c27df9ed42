package console

import (
	"errors"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/report/findings"
)

func init() {
	findingsWait = patience // the machine may be busy
}

func TestFindings(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("allow.everyone.if.no.acl.found", "true"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	s, kafka := show(t, Config{}, b.Addr()), brokertest.Control(t, b)
	kafka.Produce("orders", brokertest.NewRecord{})
	kafka.Produce("other", brokertest.NewRecord{})
	s.contains(s.get("/findings", 200), "No findings")

	const group = "<b>&billing"
	member, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	kafka.WaitPositions(group)
	for _, path := range []string{"/findings", "/group?id=" + url.QueryEscape(group), "/topics/orders", "/topics/orders/usage"} {
		s.contains(s.get(path, 200), "starts-at-end notice group <b>&billing topic orders", "1 record in 1 partition")
	}
	for _, path := range []string{"/findings", "/group?id=" + url.QueryEscape(group)} {
		s.contains(s.get(path, 200), "nothing-committed fact")
	}
	list := s.source("/groups", 200) // a new group is healthy
	s.contains(list, `class="state Stable"`, "unknown <small>at most 1</small>")
	s.lacks(list, `class="bad"`)
	s.lacks(s.get("/topics/other", 200), "starts-at-end")

	s.post("/acls", 200, "permission", "allow", "principal", "alice", "operation", "describe", "resource", "group",
		"name", group, "pattern", "literal")
	s.awaitText("/findings", "No findings")
}

func TestFindingsOfOtherServers(t *testing.T) {
	draw := func(err error, all ...findings.Finding) string {
		q := &findingsRequest{done: make(chan struct{}), report: findings.Report{All: all}, err: err}
		close(q.done)
		v := q.view(t.Context(), 1, func(r findings.Report) []findings.Finding { return r.All })
		return string(new(Console).draw(nil, &page{Template: "findings", Data: v}).body)
	}
	s := &setup{T: t}
	const evil = "../<script>\u202e"
	f := findings.Finding{Name: evil, Severity: evil, Group: evil, Topic: evil, TransactionalID: evil, Evidence: evil, Fix: evil}
	got := draw(errors.New("broker 2: "+evil), f, f)
	s.contains(got, "Findings may be missing: broker 2", "1 more finding did not fit")
	s.lacks(got, "<script>", "\u202e", `href="/topics/`)
	if n := strings.Count(got, `../&lt;script&gt;\u202e`); n != 8 {
		t.Errorf("%d fields are escaped, want 8:\n%s", n, got)
	}
	s.lacks(draw(errors.New("broker 2: no response")), "No findings")
	s.contains(draw(client.ErrNoFindings), "does not report findings")
}

// A topic's row names the groups that have a problem with that topic, and no others.
func TestTroubledGroups(t *testing.T) {
	report := findings.Report{All: []findings.Finding{
		{Name: findings.StuckOffset, Severity: findings.Notice, Group: "stuck", Topic: "orders"},
		{Name: findings.StuckOffset, Severity: findings.Notice, Group: "behind", Topic: "other"},
		{Name: findings.StartsAtEnd, Severity: findings.Notice, Group: "new", Topic: "orders"},
		{Name: "a", Severity: findings.Warning, Group: "behind"},
		{Name: "b", Severity: findings.Warning, Group: "elsewhere"},
		{Name: "c", Severity: findings.Warning, Topic: "orders"},
	}}
	want := []troubledGroup{{"behind", []string{"a"}}, {"stuck", []string{string(findings.StuckOffset)}}}
	if got := findTroubledGroups(report, "orders", "behind"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
