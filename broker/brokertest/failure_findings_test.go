package brokertest

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/control"
)

// skipRecord makes the new group billing start at the end of a topic, and closes its consumer.
func skipRecord(t *testing.T, api *control.Control, addrs ...string) {
	t.Helper()
	kafka := &Controller{API: api, t: t}
	kafka.Produce("orders", NewRecord{})
	c, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	kafka.WaitPositions("billing")
}

func TestFailedTestShowsFindings(t *testing.T) {
	shared := Start(t)
	for _, c := range []struct {
		name string
		want int
		test func(r *recorder)
	}{
		{"Start", 1, func(r *recorder) {
			b := Start(r)
			skipRecord(t, Control(r, b).API, b.Addr())
			r.Fatalf("on purpose")
		}},
		{"StartCluster", 1, func(r *recorder) {
			c := StartCluster(r, 2)
			skipRecord(t, c.Control(), c.Addrs()...)
			r.Fatalf("on purpose")
		}},
		{"Reset first", 1, func(r *recorder) {
			Reset(r, shared)
			skipRecord(t, shared.Control(), shared.Addr())
			r.Fatalf("on purpose")
		}},
		{"Reset last", 1, func(r *recorder) {
			r.Cleanup(func() { Reset(r, shared) })
			skipRecord(t, shared.Control(), shared.Addr())
			r.Fatalf("on purpose")
		}},
		{"Control", 1, func(r *recorder) {
			skipRecord(t, Control(r, shared).API, shared.Addr())
			r.Fatalf("on purpose")
		}},
		{"passes", 0, func(r *recorder) {
			kafka := Control(r, shared)
			skipRecord(t, kafka.API, shared.Addr())
			if got := kafka.Findings(); len(got) != 1 || got[0].Name != "starts-at-end" {
				t.Errorf("got the findings %v, want starts-at-end", got)
			}
		}},
		{"stopped", 0, func(r *recorder) {
			Control(r, Start(r)).Stop(AllBrokers)
			r.Fatalf("on purpose")
		}},
		{"no control API", 0, func(r *recorder) {
			Start(r, Set("control.enable", "false"))
			r.Fatalf("on purpose")
		}},
	} {
		Reset(t, shared)
		output := record(c.test)
		if n := strings.Count(output, `notice starts-at-end (group "billing", topic "orders")`); n != c.want {
			t.Errorf("%s: the output has the finding %d times, want %d:\n%s", c.name, n, c.want, output)
		}
	}
}

func TestFailedTestShowsOneSummary(t *testing.T) {
	output := record(func(r *recorder) {
		b := Start(r)
		r.Cleanup(func() { Reset(r, b) })
		Control(r, b).Produce("orders", NewRecord{Value: []byte("tea")})
		r.Fatalf("on purpose")
	})
	if strings.Count(output, "Clients: none") != 1 || !strings.Contains(output, "value tea") {
		t.Errorf("want one summary, with the record:\n%s", output)
	}
	if n := strings.Count(output, "level=INFO"); n != 1 && !testing.Verbose() {
		t.Errorf("got %d routine lines, want only the startup line:\n%s", n, output)
	}
}
