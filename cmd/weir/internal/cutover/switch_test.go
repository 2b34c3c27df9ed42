package cutover

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/file"
)

// pipeListener accepts the connections that a test sends to it.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9092} }

// switchBed is a proxy whose cluster "shop" has the source of a pair as its upstream.
type switchBed struct {
	*pair
	Switch
	cluster   proxy.Cluster
	bootstrap *pipeListener
	// onHold changes the clusters at the moment when the proxy holds its clients.
	onHold func()
	held   bool
}

func withSwitch(t *testing.T, test func(*switchBed)) {
	dir := t.TempDir()
	withPair(t, func(p *pair) {
		test(&switchBed{
			pair:   p,
			Switch: Switch{Directory: dir, CopyLimit: 10 * time.Second, Out: &p.out},
			cluster: proxy.Cluster{
				Name: "shop", Listen: "127.0.0.1:9092", BasePort: -1, Upstream: []string{p.source.addr()},
				Standby: &proxy.Standby{Upstream: []string{p.standby.addr()}},
			},
		})
	})
}

func (b *switchBed) startProxy() {
	var err error
	b.Proxy, err = proxy.Start(proxy.Config{
		Clusters: []proxy.Cluster{b.cluster},
		Logger:   slog.New(slog.DiscardHandler),
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == b.source.addr() {
				return b.source.dial(ctx, network, addr)
			}
			return b.standby.dial(ctx, network, addr)
		},
		Listen: func(string, string) (net.Listener, error) {
			l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
			if b.bootstrap == nil {
				b.bootstrap = l
			}
			return l, nil
		},
	})
	b.wantError(err, "")
	b.Cleanup(func() { b.Proxy.Close() })
}

// connect returns a connection through the proxy, and the name of the cluster that it reaches.
func (b *switchBed) connect() (net.Conn, string) {
	b.Helper()
	nc, far := net.Pipe()
	b.Cleanup(func() { nc.Close() })
	b.bootstrap.conns <- far
	b.wantError(nc.SetDeadline(time.Now().Add(2*time.Minute)), "")
	q := &kmsg.MetadataRequest{Version: 4}
	_, err := nc.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1))
	b.wantError(err, "")
	frame, err := readFrame(nc)
	b.wantError(err, "")
	r := q.ResponseKind().(*kmsg.MetadataResponse)
	b.wantError(r.ReadFrom(frame[4:]), "")
	return nc, *r.ClusterID
}

// run switches the cluster while a client is connected, whose connection ends when it is held.
func (b *switchBed) run(ctx context.Context) error {
	if b.Proxy == nil {
		b.startProxy()
	}
	nc, _ := b.connect()
	var client sync.WaitGroup
	client.Go(func() {
		_, _ = nc.Read(make([]byte, 1))
		b.source.mu.Lock()
		defer b.source.mu.Unlock()
		b.held = true
		if b.onHold != nil {
			b.onHold()
		}
	})
	err := b.Switch.Run(ctx, []string{"shop"})
	<-time.After(latency)
	b.source.mu.Lock()
	held := b.held
	b.onHold = nil
	b.source.mu.Unlock()
	nc.Close()
	client.Wait()
	b.held = held
	return err
}

// saved returns the clusters that a restarted proxy would switch, and those that it would detach.
func (b *switchBed) saved() (switched, detaching []string) {
	all, err := file.ReadSwitched(b.Directory)
	if err != nil {
		b.Error(err)
	}
	f := file.File{State: b.Directory}
	f.Clusters = []proxy.Cluster{{Name: "shop", Upstream: []string{b.standby.addr()}, Standby: &proxy.Standby{}}}
	if detaching, err = f.HoldDetaching(); err != nil {
		b.Error(err)
	}
	return slices.Collect(maps.Keys(all)), detaching
}

// wantClientsAt checks where clients are, now and after a restart of the proxy.
func (b *switchBed) wantClientsAt(c *cluster) {
	b.Helper()
	if _, got := b.connect(); got != c.name {
		b.Errorf("clients reach the %s, want the %s", got, c.name)
	}
	if switched, detaching := b.saved(); (len(switched) > 0) != (c == b.standby) || len(detaching) > 0 {
		b.Errorf("saved as switched: %q, as detaching: %q; want clients at the %s", switched, detaching, c.name)
	}
}

// stopFollowing makes the standby one that was detached earlier.
func (b *switchBed) stopFollowing() {
	clear(b.standby.configs)
	for _, t := range b.standby.topics {
		t.state = ""
	}
}

// The standby gets the last records long after the source has become quiet.
func TestSwitchWaitsForMissingRecords(t *testing.T) {
	withSwitch(t, func(b *switchBed) {
		b.onHold = func() {
			b.source.topics["b"].end = 17
			b.after(5*time.Second, func() { b.standby.topics["b"].end = 17 })
		}
		b.standby.onAlter = func() {
			if end := b.standby.topics["b"].end; end != 17 {
				b.Errorf("a topic is detached while topic b ends at offset %d, want 17", end)
			}
		}
		b.wantError(b.run(b.deadline()), "")
		b.wantClientsAt(b.standby)
		b.wantStates("", "")
		b.wantFollows(false)
		b.wantOutput("standby:9092: 2 topics detached\nshop: clients now use standby:9092\n")
	})
}

// A proxy that is killed after the first topic was detached must not return to the source.
func TestSwitchIsSavedBeforeDetaching(t *testing.T) {
	for _, now := range []bool{false, true} {
		withSwitch(t, func(b *switchBed) {
			b.Now = now
			b.standby.onAlter = func() {
				if switched, detaching := b.saved(); len(switched) != 1 || len(detaching) != 1 || !b.held {
					b.Errorf("at the detaching of a topic, switched: %q, detaching: %q, clients held: %v",
						switched, detaching, b.held)
				}
			}
			b.wantError(b.run(b.deadline()), "")
			b.wantStates("", "")
			b.wantClientsAt(b.standby)
		})
	}
}

// rejectedSwitches are the cases in which a switch would lose records or offsets. Those that can be
// seen in advance do not disturb clients.
var rejectedSwitches = []struct {
	name    string
	prepare func(*switchBed)
	want    string
	holds   bool
}{
	{"the configs of a topic are hidden", func(b *switchBed) { b.standby.topics["b"].hidden = true },
		"cannot determine whether the standby follows", false},
	{"the source is unreachable", func(b *switchBed) { b.standby.topics["b"].sourceCode = protocol.NetworkException },
		"topic b cannot get its last records", false},
	{"the logs have diverged", func(b *switchBed) { b.standby.topics["b"].sourceCode = protocol.OffsetOutOfRange },
		"weir topics delete b", false},
	{"the standby is far behind", func(b *switchBed) {
		b.source.topics["a"].end += maxBehind / 2
		b.source.topics["b"].end += maxBehind/2 + 1
	}, "still has a lag of 1000001 records", false},
	{"a group is active in the standby", func(b *switchBed) {
		b.source.groups["g"], b.standby.groups["g"] = "Stable", "PreparingRebalance"
	}, "the group g has members in the standby", false},
	{"the last records do not arrive", func(b *switchBed) { b.source.topics["b"].end++ },
		"did not get the last records in time: b-0: 1 records are missing", true},
	{"a producer bypasses the proxy", func(b *switchBed) {
		for i := range 30 {
			b.after(time.Duration(i)*500*time.Millisecond, func() {
				b.source.topics["b"].end++
				b.standby.topics["b"].end++
			})
		}
	}, "a producer is still writing", true},
	{"one topic was detached earlier", func(b *switchBed) {
		b.standby.topics["b"].state = ""
		b.source.topics["b"].end++
	}, "lacks 1 records of b-0", true},
	{"a detached standby lacks records", func(b *switchBed) {
		b.stopFollowing()
		b.source.topics["b"].end++
	}, "lacks 1 records of b-0", false},
	{"a detached standby lacks the very last record", func(b *switchBed) {
		b.stopFollowing()
		b.onHold = func() { b.source.topics["b"].end++ }
	}, "lacks 1 records of b-0", true},
	{"the end in a detached standby is unknown", func(b *switchBed) {
		b.stopFollowing()
		b.standby.topics["b"].endCode = protocol.KafkaStorageError
	}, "cannot read the end offset of b-0 in the standby", false},
	{"the end in the source is unknown", func(b *switchBed) {
		b.stopFollowing()
		b.source.topics["b"].endCode = protocol.KafkaStorageError
	}, "cannot read the end offset of b-0 in the current cluster", false},
	{"a new standby does not get its topics", func(b *switchBed) { clear(b.standby.topics) },
		"does not have the topic a yet", false},
	{"the first topic is created at the last moment", func(b *switchBed) {
		clear(b.source.topics)
		clear(b.standby.topics)
		b.onHold = func() { b.source.topics["c"] = &topic{id: 'c', end: 1} }
	}, "the topic c was created just now", true},
	{"the standby has never followed", func(b *switchBed) {
		b.stopFollowing()
		clear(b.standby.topics)
	}, "no records of 2 topics (a, b)", false},
	{"an unrelated topic with the same name is empty", func(b *switchBed) {
		b.stopFollowing()
		b.standby.topics["b"] = &topic{id: 'x', start: 5, end: 5}
	}, "no records of 1 topic (b)", false},
	{"an unrelated topic with the same name is unavailable", func(b *switchBed) {
		b.stopFollowing()
		b.standby.topics["b"] = &topic{id: 'x', endCode: protocol.KafkaStorageError}
	}, "cannot read the end offset of b-0 in the standby", false},
	{"a topic that the standby lacks is unavailable", func(b *switchBed) {
		b.source.topics["c"] = &topic{id: 'c', endCode: protocol.KafkaStorageError}
	}, "cannot read the end offset of c-0 in the current cluster", false},
	{"the standby follows only other topics", func(b *switchBed) { delete(b.standby.topics, "b") },
		"no records of 1 topic (b)", false},
	{"a new standby follows none of the topics", func(b *switchBed) {
		clear(b.standby.topics)
		b.standby.configs[config.BranchTopics] = "c.*"
	}, "no records of 2 topics (a, b)", false},
	{"a topic that the standby lacks gets its first record at the last moment", func(b *switchBed) {
		b.source.topics["c"] = &topic{id: 'c'}
		b.onHold = func() { b.source.topics["c"].end++ }
	}, "no records of 1 topic (c)", true},
	{"the source hides its topics", func(b *switchBed) {
		b.stopFollowing()
		clear(b.standby.topics)
		b.source.describable = "nothing"
	}, "grant it Describe on the topics", false},
	{"a following standby has its own topic with the same name", func(b *switchBed) {
		b.standby.topics["b"] = &topic{id: 'x', end: 1}
	}, "does not copy topic b", false},
	{"a new standby has its own topics with all names", func(b *switchBed) {
		b.standby.topics = map[string]*topic{"a": {id: 'x', end: 1}, "b": {id: 'y', end: 1}}
	}, "does not copy topic a", false},
	{"an unrelated topic is empty, and has the same end", func(b *switchBed) {
		b.stopFollowing()
		b.standby.topics["b"] = &topic{id: 'x', start: 10, end: 10}
	}, "no records of 1 topic (b)", false},
	{"the standby lacks an application's heartbeats", func(b *switchBed) {
		b.source.topics["heartbeats"] = &topic{id: 'h', end: 5}
	}, "no records of 1 topic (heartbeats)", false},
	{"no topic can be detached", func(b *switchBed) { b.standby.readOnly["a"] = true },
		"topic a was not detached", true},
}

func TestRejectedSwitchChangesNothing(t *testing.T) {
	for _, c := range rejectedSwitches {
		t.Run(c.name, func(t *testing.T) {
			withSwitch(t, func(b *switchBed) {
				c.prepare(b)
				b.standby.onAlter = func() { b.Error("a topic of the standby was altered") }
				follows := b.standby.configs[config.Follow] != ""
				b.wantError(b.run(b.deadline()), c.want)
				if b.held != c.holds {
					b.Errorf("clients were held: %v, want %v", b.held, c.holds)
				}
				b.wantClientsAt(b.source)
				b.wantFollows(follows)
			})
		})
	}
}

// acceptedSwitches are the cases that resemble rejected ones, but lose nothing.
var acceptedSwitches = map[string]func(*switchBed){
	"a leader is elected late": func(b *switchBed) {
		b.standby.topics["b"].sourceCode = protocol.BrokerNotAvailable
		b.after(5*time.Second, func() { b.standby.topics["b"].sourceCode = protocol.None })
	},
	"groups are empty in the standby, or only there": func(b *switchBed) {
		b.source.groups["g"], b.standby.groups["g"], b.standby.groups["own"] = "Stable", "Empty", "Stable"
	},
	"a transaction is open in one topic": func(b *switchBed) { b.standby.topics["b"].openTxn = true },
	"a transaction is open in all topics": func(b *switchBed) {
		b.standby.topics["a"].openTxn, b.standby.topics["b"].openTxn = true, true
	},
	"an unrelated topic has the same name": func(b *switchBed) {
		b.stopFollowing()
		b.source.topics["b"] = &topic{id: 'x', end: 99}
	},
	"a topic is deleted at the last moment": func(b *switchBed) {
		b.stopFollowing()
		b.onHold = func() { delete(b.source.topics, "b") }
	},
	"a partition without records is unavailable in the standby": func(b *switchBed) {
		b.stopFollowing()
		b.source.topics["b"].end = 0
		b.standby.topics["b"].endCode = protocol.KafkaStorageError
	},
	"a new standby gets its topics late": func(b *switchBed) {
		late := maps.Clone(b.standby.topics)
		clear(b.standby.topics)
		b.after(5*time.Second, func() { b.standby.topics = late })
	},
	"the standby lacks only internal and empty topics": func(b *switchBed) {
		b.stopFollowing()
		b.source.topics["expired"] = &topic{id: 'e', start: 5, end: 5}
		b.source.topics["__consumer_offsets"] = &topic{id: '_', end: 5}
		b.source.topics["mm2-offset-syncs.standby.internal"] = &topic{id: 'm', end: 5}
		for i, name := range []string{"standby.checkpoints.internal", "heartbeats", "standby.heartbeats"} {
			b.source.topics[name] = &topic{id: byte(1 + i), end: 5}
		}
	},
	"only the standby has MirrorMaker's topics": func(b *switchBed) {
		b.addTopic("heartbeats")
		b.standby.topics["source.checkpoints.internal"] = &topic{id: 's', end: 5}
	},
	"retention has emptied a topic in the standby first": func(b *switchBed) { b.standby.topics["b"].start = 10 },
	"a topic with another id was detached earlier": func(b *switchBed) {
		epoch, _ := protocol.FirstEpochAbove(0)
		b.standby.topics["b"] = &topic{id: 'x', epoch: epoch, end: 10}
	},
	"ACLs cover the topics by prefix": func(b *switchBed) { b.source.describable = "a" },
	"ACLs cover the topics by prefix, and the source has deleted them": func(b *switchBed) {
		b.source.describable = "a"
		clear(b.source.topics)
	},
	"the source has no topics": func(b *switchBed) {
		b.stopFollowing()
		clear(b.source.topics)
	},
	"the standby gets a new topic late": func(b *switchBed) {
		b.source.topics["c"] = &topic{id: 'c', end: 10}
		b.after(5*time.Second, func() { b.addTopic("c") })
	},
	"a followed topic gets its first records late": func(b *switchBed) {
		b.standby.topics["b"].end = 0
		b.onHold = func() { b.standby.topics["b"].end = 10 }
	},
	"a new standby follows none of the topics, which are empty": func(b *switchBed) {
		b.source.topics["a"].end, b.source.topics["b"].end = 0, 0
		clear(b.standby.topics)
		b.standby.configs[config.BranchTopics] = "c.*"
		b.source.topics["__consumer_offsets"] = &topic{id: '_'}
	},
}

func TestAcceptedSwitch(t *testing.T) {
	for name, prepare := range acceptedSwitches {
		t.Run(name, func(t *testing.T) {
			withSwitch(t, func(b *switchBed) {
				prepare(b)
				b.wantError(b.run(b.deadline()), "")
				b.wantClientsAt(b.standby)
				b.wantStates(make([]string, len(b.standby.topics))...)
				b.wantFollows(false)
			})
		})
	}
}

// A topic that appears in the standby after the comparison may lack records. Only the broker, which
// waits for them, may detach it.
func TestSwitchWaitsForLateTopic(t *testing.T) {
	withSwitch(t, func(b *switchBed) {
		b.standby.onAlter = sync.OnceFunc(func() {
			b.addTopic("c")
			b.standby.topics["c"].end = 0
			b.after(2*transactionWait, func() { b.standby.topics["c"].end = 10 })
		})
		b.wantError(b.run(b.deadline()), "")
		if end := b.standby.topics["c"].end; end != 10 {
			b.Errorf("topic c was detached at offset %d, want 10", end)
		}
		b.wantOutput("3 topics detached")
	})
}

func TestInterruptedSwitch(t *testing.T) {
	withSwitch(t, func(b *switchBed) {
		ctx, cancel := context.WithCancel(b.deadline())
		defer cancel()
		b.onHold = cancel
		b.wantError(b.run(ctx), "context canceled")
		b.wantClientsAt(b.source)
		b.wantStates(config.Following, config.Following)
	})
}

func TestSwitchNowReportsMissingRecords(t *testing.T) {
	withSwitch(t, func(b *switchBed) {
		b.Now = true
		b.source.topics["a"].end = 17
		b.standby.topics["b"].sourceCode = protocol.NetworkException
		b.wantError(b.run(b.deadline()), "")
		b.wantClientsAt(b.standby)
		b.wantStates("", "")
		b.wantOutput("a-0: 7 records are missing\nb-0: records can be missing")
	})
}

// Once the topics accept records, clients must use the standby even if it follows new topics.
func TestSwitchWithoutPermissionOnCluster(t *testing.T) {
	withSwitch(t, func(b *switchBed) {
		b.standby.readOnly[""] = true
		b.wantError(b.run(b.deadline()), "")
		b.wantClientsAt(b.standby)
		b.wantOutput("new topics of the source will still be followed")
	})
}

func TestSwitchBack(t *testing.T) {
	withSwitch(t, func(b *switchBed) {
		b.wantError(b.run(b.deadline()), "")
		b.standby.topics["a"].end++
		b.wantError(b.run(b.deadline()), "lacks 1 records of a-0")
		b.wantClientsAt(b.standby)
		b.source.topics["a"].end++
		b.wantError(b.run(b.deadline()), "")
		b.wantClientsAt(b.source)
	})
}

// A proxy that was killed during a switch detaches the remaining topics. If it cannot, its next
// start tries again.
func TestFinishDetaching(t *testing.T) {
	for _, fails := range []bool{false, true} {
		withSwitch(t, func(b *switchBed) {
			saved := file.Switched{"shop": {b.standby.addr()}}
			b.wantError(saved.Save(b.Directory), "")
			b.wantError(saved.SaveDetaching(b.Directory), "")
			b.standby.topics["a"].state = ""
			b.standby.readOnly["b"] = fails
			b.cluster = b.cluster.Switched()
			b.cluster.Held = true
			b.startProxy()
			err := b.FinishDetaching(b.deadline(), []string{"shop"})
			if fails {
				if _, detaching := b.saved(); err == nil || len(detaching) != 1 {
					b.Errorf("got error %v and the clusters to detach %q, want an error and shop", err, detaching)
				}
				return
			}
			b.wantError(err, "")
			b.wantStates("", "")
			b.wantFollows(false)
			b.wantClientsAt(b.standby)
		})
	}
}
