package observer

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/report/findings"
	"weir/internal/report/grouphistory"
	"weir/protocol/record"
)

type noReplicas struct{ Replicas }

func (noReplicas) EachOpenTransaction(func(partition.ID, int64, int64)) {}

type peer struct{ hasClosed bool }

func (p *peer) HasClosed() bool { return p.hasClosed }

// newObserver returns an observer of a group with one member, and the number of its rounds.
func newObserver() (*Observer, *atomic.Int64) {
	img, rounds := controller.NewImage(), new(atomic.Int64)
	return New(Config{
		Image: func() *controller.Image { return img }, Replicas: noReplicas{}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		Connected: func() func(_, _ string) bool { return func(_, _ string) bool { return true } },
		Groups: func(context.Context) ([]findings.Group, bool) {
			rounds.Add(1)
			return []findings.Group{{ID: "billing", Members: []findings.Member{{ID: "m"}}}}, true
		},
	}), rounds
}

func newConn(p Peer) *Conn {
	c := &Conn{}
	c.Identify([]byte("app"), "10.0.0.1", "", p)
	return c
}

func TestNoTimerWithoutClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, rounds := newObserver()
		go o.Run(t.Context())
		roundsInAnHour := func() int64 {
			time.Sleep(time.Hour) // virtual
			return rounds.Swap(0)
		}
		if n := roundsInAnHour(); n != 0 {
			t.Errorf("%d rounds before the first client", n)
		}
		c := newConn(nil)
		o.Member(c, time.Now(), "billing", "m", true)
		if n := roundsInAnHour(); n < 719 || n > 720 {
			t.Errorf("%d rounds with a member, want one every 5 seconds", n)
		}
		o.Closed(c)
		if n := roundsInAnHour(); n > 2 {
			t.Errorf("%d rounds after the last client", n)
		}
	})
}

func TestWhichDeparturesAreTimeouts(t *testing.T) {
	type departure = grouphistory.Departure
	const left, second = grouphistory.Left, time.Second
	for name, c := range map[string]struct {
		departure
		hasClosed, reconnects, want bool
	}{
		"a paused process":           {departure: departure{Cause: grouphistory.SessionTimeout}, want: true},
		"a killed process":           {departure: departure{Cause: grouphistory.SessionTimeout}, hasClosed: true},
		"Java's reason":              {departure: departure{Cause: left, Reason: "consumer poll timeout has expired."}, want: true},
		"another reason":             {departure: departure{Cause: left, Reason: "unsubscribed", PollInterval: second}},
		"no reason":                  {departure: departure{Cause: left, PollInterval: second}, want: true},
		"no reason, but too early":   {departure: departure{Cause: left, PollInterval: time.Hour}},
		"no reason, and a restart":   {departure: departure{Cause: left, PollInterval: second}, reconnects: true},
		"evicted by the control API": {departure: departure{Cause: grouphistory.Evicted}},
	} {
		o, _ := newObserver()
		conn := newConn(&peer{c.hasClosed})
		c.Member.ID = "m"
		for range 4 {
			if c.reconnects {
				o.Closed(conn)
				conn = newConn(nil)
			}
			o.Member(conn, time.Now().Add(-time.Minute), "billing", "m", true)
			o.Departed("billing", c.departure)
		}
		if all, _ := o.Findings(); len(all) > 0 != c.want {
			t.Errorf("%s: the findings are %v", name, all)
		}
	}
}

func TestSteadyRequestsDoNotAllocate(t *testing.T) {
	o, _ := newObserver()
	c, topic := newConn(nil), &controller.Topic{Name: "orders", Partitions: make([]*controller.Partition, 3)}
	var builder record.Builder
	builder.Add(0, []byte("key"), nil)
	batch, id, txnID := builder.Bytes(), []byte("app"), "payments"
	batch.SetSequence(7, 0, 0)
	fetch := &kmsg.FetchRequest{IsolationLevel: 1, Topics: []kmsg.FetchRequestTopic{
		{Topic: "orders", Partitions: make([]kmsg.FetchRequestTopicPartition, 3)},
	}}
	o.LookedUp(c, findings.Partition{Topic: "orders"}, 0)
	var offset int64
	requests := func() {
		for range 100 {
			c.Identify(id, "10.0.0.1", "", nil)
			o.Produced(c, topic, 0, 0, batch, &txnID)
			o.Fetched(c, time.Now(), fetch, func(string) bool { return true })
			offset++
			o.Delivered(c, partition.ID{}, "orders", offset, offset+1)
			o.Member(c, time.Now(), "billing", "m", false)
		}
	}
	if n := testing.AllocsPerRun(1, requests); n != 0 { // which calls it once before
		t.Errorf("%v allocations", n)
	}
}

// The heartbeats of healthy members wait in the sockets of a broker that is paused.
func TestPausedBrokerBlamesNoMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := newObserver()
		groups, thaw := o.cfg.Groups, make(chan struct{})
		o.cfg.Groups = func(ctx context.Context) ([]findings.Group, bool) {
			<-thaw
			return groups(ctx)
		}
		go o.Run(t.Context())
		c := newConn(nil)
		o.Member(c, time.Now(), "billing", "m", true)
		timeOut := func(when string, want int) {
			for range 3 {
				o.Member(c, time.Now(), "billing", "m", true)
				o.Departed("billing", grouphistory.Departure{Member: grouphistory.Member{ID: "m"}, Cause: grouphistory.SessionTimeout})
			}
			if all, _ := o.Findings(); len(all) != want {
				t.Errorf("%s: the findings are %v", when, all)
			}
		}
		time.Sleep(time.Minute) // virtual
		timeOut("before the late round", 0)
		close(thaw)
		synctest.Wait()
		timeOut("after the late round", 0)
		time.Sleep(time.Minute) // virtual
		timeOut("later", 1)
	})
}

// A consumer that already reads the topic sends nothing new when this broker inherits a transaction.
func TestNewLeaderLooksForTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, rounds := newObserver()
		go o.Run(t.Context())
		for want := range int64(2) {
			o.Apply(nil, nil, &controller.Delta{Topics: make([]controller.TopicDelta, 1)})
			time.Sleep(time.Hour) // virtual
			if n := rounds.Load(); n != want {
				t.Errorf("%d rounds with %d read_committed consumers", n, want)
			}
			o.mu.Lock()
			o.committedReaders[newConn(nil)] = struct{}{}
			o.mu.Unlock()
		}
	})
}

func TestAnInterruptedRoundIsPartial(t *testing.T) {
	o, _ := newObserver()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	x := &exchange{o: o, img: o.cfg.Image(), requests: map[int32]*Request{0: {Questions: make([]findings.Question, 1)}}}
	if x.run(ctx); len(x.gaps) != 1 {
		t.Errorf("the gaps are %q, want one", x.gaps)
	}
}
