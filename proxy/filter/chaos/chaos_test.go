package chaos

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// run sends requests through a filter and returns what happened to each.
func run(t *testing.T, c Config, keys []int16) string {
	t.Helper()
	f, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	chain := filter.NewChain(f)
	var out strings.Builder
	for _, key := range keys {
		x := &filter.Exchange{Context: t.Context(), Key: key}
		chain.Begin(x)
		start := time.Now()
		err := x.Before()
		var r *filter.Refused
		switch {
		case errors.As(err, &r):
			fmt.Fprintf(&out, "%d:%s ", key, r.Code)
		case errors.Is(err, errDisconnect):
			fmt.Fprintf(&out, "%d:gone ", key)
		case time.Since(start) > 0:
			fmt.Fprintf(&out, "%d:%s ", key, time.Since(start))
		default:
			fmt.Fprintf(&out, "%d ", key)
		}
	}
	return out.String()
}

func TestChaos(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := []int16{0, 1, 3, 18, 0, 1, 3, 18, 36}
		always := func(f Fault) Config { f.Rate = 1; return Config{Faults: []Fault{f}} }
		if got, want := run(t, always(Fault{Keys: []string{"Produce"}, Error: "NOT_LEADER_OR_FOLLOWER"}), keys[:4]), "0:NOT_LEADER_OR_FOLLOWER 1 3 18 "; got != want {
			t.Error(got)
		}
		if got, want := run(t, always(Fault{Disconnect: true, Delay: time.Second}), keys[:4]), "0:gone 1:gone 3:gone 18 "; got != want {
			t.Error(got)
		}
		if got, want := run(t, always(Fault{Keys: []string{"Fetch"}, Delay: time.Second}), keys[:4]), "0 1:1s 3 18 "; got != want {
			t.Error(got)
		}
		many := make([]int16, 2000)
		half := Config{Seed: 7, Faults: []Fault{{Rate: 0.25, Error: "REQUEST_TIMED_OUT"}, {Rate: 0.1, Delay: time.Millisecond}}}
		first := run(t, half, many)
		if run(t, half, many) != first {
			t.Error("the same seed gave different faults")
		}
		if n := strings.Count(first, protocol.RequestTimedOut.String()); n < 400 || n > 600 {
			t.Errorf("%d of 2,000 requests were refused at a rate of 0.25", n)
		}
		if half.Seed = 8; run(t, half, many) == first {
			t.Error("another seed gave the same faults")
		}
	})
}

// A broker that has lost its leaderships refuses requests to leaders, and Metadata names another
// broker, until the time is over.
func TestMoved(t *testing.T) {
	f, err := New(Config{Faults: []Fault{{Keys: []string{"Fetch"}, Rate: 1, Moved: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	chain := filter.NewChain(f)
	start := time.Unix(1000, 0)
	at := func(key int16, broker int32, after time.Duration) *filter.Exchange {
		x := &filter.Exchange{Context: t.Context(), Key: key, Broker: broker, Received: start.Add(after)}
		chain.Begin(x)
		return x
	}
	for _, test := range []struct {
		key    int16
		broker int32
		after  time.Duration
		want   string
	}{
		{0, 1, 0, ""}, {1, 1, 0, "NOT_LEADER_OR_FOLLOWER"}, {0, 1, 59 * time.Second, "NOT_LEADER_OR_FOLLOWER"}, {12, 1, 1, ""}, {0, 2, 1, ""}, {0, 1, time.Minute, ""},
	} {
		err := at(test.key, test.broker, test.after).Before()
		if got := fmt.Sprint(err); (err == nil) != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
	for after, want := range map[time.Duration]string{time.Second: "[2 -1 2]", time.Minute: "[1 1 2]"} {
		r := kmsg.NewPtrMetadataResponse()
		r.Topics = []kmsg.MetadataResponseTopic{{Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1, ISR: []int32{1, 2}}, {Leader: 1, ISR: []int32{1}}, {Leader: 2, ISR: []int32{1, 2}}}}}
		if err := at(3, 1, after).Response(r); err != nil {
			t.Fatal(err)
		}
		var got []int32
		for _, p := range r.Topics[0].Partitions {
			got = append(got, p.Leader)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("after %s: leaders %v", after, got)
		}
	}
}

func TestSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := New(Config{Faults: []Fault{{Keys: []string{"Fetch"}, Rate: 1, Slow: 1000}}})
		if err != nil {
			t.Fatal(err)
		}
		for key, want := range map[int16]time.Duration{0: 0, 1: 5 * time.Second} {
			x := &filter.Exchange{Context: t.Context(), Key: key}
			filter.NewChain(f).Begin(x)
			start := time.Now()
			if err := x.Before(); err != nil {
				t.Fatal(err)
			}
			if x.Answered = 5000; x.After() != nil || time.Since(start) != want {
				t.Errorf("key %d: %s", key, time.Since(start))
			}
		}
	})
}

func TestBadConfigs(t *testing.T) {
	for _, f := range []Fault{
		{Rate: 0, Disconnect: true}, {Rate: 2, Disconnect: true}, {Rate: 1}, {Rate: 1, Delay: -1}, {Rate: 1, Error: "NOPE"}, {Rate: 1, Error: "NONE"},
		{Rate: 1, Error: "REQUEST_TIMED_OUT", Disconnect: true}, {Rate: 1, Twice: true, Slow: 1}, {Rate: 1, Slow: -1}, {Rate: 1, Moved: -1}, {Rate: 1, Disconnect: true, Keys: []string{"Nope"}},
	} {
		if _, err := New(Config{Faults: []Fault{f}}); err == nil {
			t.Errorf("%+v is accepted", f)
		}
	}
	if _, err := New(Config{}); err == nil {
		t.Error("a configuration without faults is accepted")
	}
}
