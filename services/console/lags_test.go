package console

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// The list of topics shows the number of groups that read a topic, and the largest lag among them.
func TestGroupsOfTopics(t *testing.T) {
	s := start(t)
	for _, topic := range []string{"a", "b", "c"} {
		s.create(topic, 1)
		for range 3 {
			s.produce(&kgo.Record{Topic: topic, Value: []byte("x")})
		}
	}
	for group, offsets := range map[string]map[string]int64{"billing": {"a": 3, "b": 1}, "<i>audit": {"a": 1}} {
		committed := kadm.Offsets{}
		for topic, at := range offsets {
			committed.AddOffset(topic, 0, at, -1)
		}
		if _, err := s.admin.CommitOffsets(t.Context(), group, committed); err != nil {
			t.Fatal(err)
		}
	}
	for sort, want := range map[string][]string{
		"groups":  {"c 3", "1 1 0 –", "b 3", "1 1 1 2", "a 3", "1 1 2 2"},
		"-groups": {"a 3", "b 3", "c 3"},
		"-lag":    {"a 3", "b 3", "c 3"},
		"lag":     {"c 3", "a 3", "b 3"},
	} {
		s.contains(s.get("/?sort="+sort, 200), want...)
	}
	s.contains(s.source("/", 200), `href="/topics/a/usage">2</a>`, `href="/group?id=%3ci%3eaudit" title="The group &lt;i&gt;audit has the highest lag">2</a>`,
		`href="/group?id=billing"`)
}

// The list of topics does not wait long for a coordinator that does not answer.
func TestSlowCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lagWatch{}
		begun := time.Now()
		if known := l.read(t.Context(), make(chan struct{})); known != nil || time.Since(begun) != lagWait {
			t.Errorf("without an answer: %v after %v", known, time.Since(begun))
		}
		l.isSlow = true
		l.known = &client.GroupOffsets{Failed: 3}
		begun = time.Now()
		if failed := l.read(t.Context(), make(chan struct{})).Failed; failed != 3 || time.Since(begun) != 0 {
			t.Errorf("with earlier offsets: %d after %v", failed, time.Since(begun))
		}
	})
}

// All pages show one lag, and the list marks an offset outside the log.
func TestPagesAgreeOnLag(t *testing.T) {
	s := start(t)
	s.create("orders", 2)
	for _, p := range []int32{0, 0, 1, 1, 1} {
		s.produce(&kgo.Record{Topic: "orders", Partition: p})
	}
	for _, c := range []struct {
		committed   int64
		lag, inList string
	}{{1, "at least 1", "g Empty at least 1 at most 4"}, {2, "unknown", "g Empty unknown at most 3"}, {150, "unknown", "g 1 offset out of range Empty unknown orders"}} {
		if err := s.admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"orders": {0: {Topic: "orders", At: c.committed}}}); err != nil {
			t.Fatal(err)
		}
		s.contains(s.get("/groups", 200), c.inList)
		s.contains(s.get("/group?id=g", 200), "Lag "+c.lag)
		s.contains(s.get("/topics/orders/usage", 200), "g Empty 2 "+c.lag)
		s.awaitText("/", "2 1 1 "+c.lag)
	}
	s.contains(s.get("/group?id=g", 200), "orders 0 150 out of range 2 unknown")
	s.contains(s.source("/groups", 200), `class="state troubled"`)
}

func TestListMarksTopicOfRegistry(t *testing.T) {
	s := start(t)
	s.create("_schemas", 1)
	s.create("schemas", 1)
	s.awaitText("/", "_schemas schema registry 0")
	s.awaitText("/", " schemas 0")
}
