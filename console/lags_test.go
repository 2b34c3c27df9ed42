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
		if _, _, failed := l.read(t.Context(), make(chan struct{}), nil); failed != -1 || time.Since(begun) != lagWait {
			t.Errorf("without an answer: %d after %v", failed, time.Since(begun))
		}
		l.isSlow = true
		l.known = &client.GroupOffsets{Failed: 3}
		begun = time.Now()
		if _, _, failed := l.read(t.Context(), make(chan struct{}), nil); failed != 3 || time.Since(begun) != 0 {
			t.Errorf("with earlier offsets: %d after %v", failed, time.Since(begun))
		}
	})
}
