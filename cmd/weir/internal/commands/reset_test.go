package commands

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

// resetGroup returns the rows that a reset prints before the change.
func (s shell) resetGroup(r Reset) string {
	s.Helper()
	r.Group = "billing"
	r.Yes = true
	text := s.session(func(ctx context.Context, c *Session) error { return c.ResetGroup(ctx, r) })
	_, text, _ = strings.Cut(text, "NEW LAG\n")
	return text
}

// TestResetGroup moves a group through a topic with two partitions. The transactions of writeAt end
// with a marker, so the partitions have four offsets and two.
func TestResetGroup(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 2)
	sh.writeAt("t", 0, "a1 a2", 10, time.Now().Unix()+100)
	sh.writeAt("t", 1, "b1", 10)
	const changed = "SERVER: group billing changed\n"
	for _, c := range []struct {
		reset Reset
		want  string
	}{
		{Reset{Topics: []string{"t"}, Partitions: []int32{0}, To: "1"},
			"t      0          none        1           3\n" + changed},
		{Reset{Topics: []string{"t"}, By: new(int64(1))},
			"t      0          1           2           2\nt      1          none        none\n" + changed},
		{Reset{To: "end"},
			"t      0          2           4           0\nt      1          none        2           0\n" + changed},
		{Reset{By: new(int64(-3))},
			"t      0          4           1           3\nt      1          2           0           2\n" + changed},
		{Reset{To: "100"},
			"t      0          1           4           0\nt      1          0           2           0\n" + changed},
		{Reset{Since: time.Now().Add(50 * time.Second)},
			"t      0          4           2           2\nt      1          2           2           0\n" + changed},
		{Reset{Partitions: []int32{1}, To: "end"}, "t      1          2           2           0\n"},
	} {
		if got := sh.resetGroup(c.reset); got != c.want {
			t.Errorf("%+v: got\n%s\nwant\n%s", c.reset, got, c.want)
		}
	}

	var out strings.Builder
	s, err := Connect(t.Context(), sh.Options, Streams{strings.NewReader("y\n"), &out, io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.JSON = true
	err = s.ResetGroup(t.Context(), Reset{Group: "billing", Partitions: []int32{0}, To: "start"})
	if err == nil || !strings.Contains(err.Error(), "add --yes") {
		t.Errorf("without a terminal and --yes, the error is %v", err)
	}
	sh.want(out.String(), `{
  "changed": false,
  "name": "billing",
  "partitions": [
    {
      "topic": "t",
      "partition": 0,
      "old": 2,
      "new": 0,
      "lag": 4
    }
  ]
}
`)
	err = s.ResetGroup(t.Context(), Reset{Group: "other", To: "start"})
	if err == nil || !strings.Contains(err.Error(), "specify the topics") {
		t.Errorf("for an unknown group, the error is %v", err)
	}
}

// TestResetShareGroup resets a group whose offsets other requests change.
func TestResetShareGroup(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	sh.writeAt("t", 0, "a b", 1, 2)
	sh.session(func(ctx context.Context, s *Session) error {
		q := kmsg.NewPtrShareGroupHeartbeatRequest()
		q.GroupID = "billing"
		q.MemberID = "AAAAAAAAAAAAAAAAAAAAAQ"
		q.SubscribedTopicNames = []string{"t"}
		if _, err := q.RequestWith(ctx, s.kafka); err != nil {
			return err
		}
		q.MemberEpoch = -1 // The member leaves the group.
		_, err := q.RequestWith(ctx, s.kafka)
		return err
	})
	if got := sh.resetGroup(Reset{Topics: []string{"t"}, To: "2"}); !strings.HasSuffix(got, "billing changed\n") {
		t.Errorf("got\n%s", got)
	}
	got := sh.session(func(ctx context.Context, s *Session) error { return s.Group(ctx, "billing") })
	if !strings.Contains(got, "t      0          2          4    2\n") {
		t.Errorf("got\n%s", got)
	}
}

// A group keeps its offsets while it has members.
func TestResetRunningGroup(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	sh.writeAt("t", 0, "a", 1)
	member, err := kgo.NewClient(kgo.SeedBrokers(sh.Server), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	if fetches := member.PollFetches(testwait.Context(t)); fetches.Err() != nil {
		t.Fatal(fetches.Err())
	}
	s, err := Connect(t.Context(), sh.Options, Streams{Out: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	err = s.ResetGroup(t.Context(), Reset{Group: "billing", Topics: []string{"t"}, To: "start", Yes: true})
	if err == nil || !strings.Contains(err.Error(), "has active members") {
		t.Errorf("got the error %v", err)
	}
}
