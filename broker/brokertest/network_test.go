package brokertest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/internal/net/memnet"
	"weir/internal/testkit/testenv"
	"weir/proxy"
)

// inMemory is one broker or a cluster on a Network, with the topic "orders", which keeps records for
// an hour.
type inMemory struct {
	*Controller
	network *Network
	first   *broker.Broker
}

func startInMemory(t *testing.T, brokers int) *inMemory {
	m := &inMemory{network: NewNetwork(t)}
	if brokers == 1 {
		m.first = Start(t, WithNetwork(m.network))
	} else {
		m.first = StartCluster(t, brokers, WithNetwork(m.network)).Broker(1)
	}
	m.Controller = Control(t, m.first)
	m.CreateTopic(Topic{Name: "orders", ReplicationFactor: int16(brokers),
		Config: map[string]string{"retention.ms": "3600000"}})
	return m
}

func (m *inMemory) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(m.first.Addr()), kgo.Dialer(m.network.Dial),
		kgo.DefaultProduceTopic("orders"), kgo.ProducerBatchCompression(kgo.ZstdCompression())}, opts...)...)
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(client.Close)
	return client
}

// roundTrip produces a record that is worth compressing, and consumes it.
func (m *inMemory) roundTrip(client *kgo.Client, word string) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Minute)
	defer cancel()
	value := strings.Repeat(word, 100)
	if err := client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
		m.t.Fatalf("produce %q: %v", word, err)
	}
	fetches := client.PollFetches(ctx)
	if got := fetches.Records(); len(got) != 1 || string(got[0].Value) != value {
		m.t.Fatalf("consume %q: %d records, error %v", word, len(got), fetches.Err())
	}
}

// forBrokerAndCluster runs test in parallel with itself, so that several bubbles exist at a time.
func forBrokerAndCluster(t *testing.T, test func(t *testing.T, brokers int)) {
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			t.Parallel()
			test(t, brokers)
		})
	}
}

func TestVirtualRetention(t *testing.T) {
	forBrokerAndCluster(t, func(t *testing.T, brokers int) {
		if brokers > 1 && (testing.Short() || testenv.RaceEnabled) {
			t.Skip("an hour of a cluster's heartbeats takes seconds")
		}
		synctest.Test(t, func(t *testing.T) {
			m := startInMemory(t, brokers)
			m.Produce("orders", NewRecord{Value: []byte("old")})
			m.Stop(AllBrokers) // the segments' real modification times must not count
			m.Start(AllBrokers)
			time.Sleep(59 * time.Minute)
			if n := len(m.Records("orders")); n != 1 {
				t.Errorf("%d records after 59 minutes, want 1", n)
			}
			time.Sleep(7 * time.Minute)
			if n := len(m.Records("orders")); n != 0 {
				t.Errorf("%d records after 66 minutes, want 0", n)
			}
		})
	})
}

func TestVirtualSessionTimeout(t *testing.T) {
	forBrokerAndCluster(t, func(t *testing.T, brokers int) {
		synctest.Test(t, func(t *testing.T) {
			m := startInMemory(t, brokers)
			// A static member does not leave its group when it closes.
			client := m.client(kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("billing"), kgo.InstanceID("a"))
			m.roundTrip(client, "a")
			client.Close()
			wantMembers := func(want int) {
				t.Helper()
				if g, err := m.API.Describe(t.Context(), "billing"); err != nil || len(g.Members) != want {
					t.Fatalf("group %+v, error %v; want %d members", g, err, want)
				}
			}
			time.Sleep(40 * time.Second)
			wantMembers(1)
			time.Sleep(6 * time.Second)
			wantMembers(0)
		})
	})
}

func TestVirtualFaultsAndRestarts(t *testing.T) {
	forBrokerAndCluster(t, func(t *testing.T, brokers int) {
		synctest.Test(t, func(t *testing.T) {
			m := startInMemory(t, brokers)
			client := m.client(kgo.ConsumeTopics("orders"))
			m.Inject(Fault{Keys: []string{"Produce"}, Delay: 8 * time.Second})
			start := time.Now()
			if m.roundTrip(client, "delayed"); time.Since(start) < 8*time.Second {
				t.Errorf("a delay of 8s took %v", time.Since(start))
			}
			m.Inject(Fault{Keys: []string{"Produce"}, LoseResponse: true})
			m.roundTrip(client, "retried")
			for _, stop := range []func(int32){m.Stop, m.Crash} {
				for _, id := range []int32{1, AllBrokers} {
					stop(id)
					time.Sleep(20 * time.Second)
					m.Start(id)
					m.roundTrip(client, "restarted")
				}
			}
			m.MoveLeader("orders", 0, int32(brokers))
			m.roundTrip(client, "moved")
			m.Clean("orders")
			m.Stop(1)
			Reset(t, m.first)
			m.CreateTopic(Topic{Name: "orders"})
		})
	})
}

func TestVirtualGroupsAndTransactions(t *testing.T) {
	forBrokerAndCluster(t, func(t *testing.T, brokers int) {
		synctest.Test(t, func(t *testing.T) {
			m := startInMemory(t, brokers)
			client := m.client(kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("billing"), kgo.DisableAutoCommit())
			m.WaitPositions("billing")
			m.roundTrip(client, "a")
			if err := client.CommitUncommittedOffsets(t.Context()); err != nil {
				t.Fatal(err)
			}
			m.WaitCaughtUp("billing")
			m.Rebalance("billing")
			m.Evict("billing", "")
			client.Close()
			m.Rewind(Rewinding{Group: "billing"})

			producer := m.client(kgo.TransactionalID("checkout"))
			if err := producer.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := producer.ProduceSync(t.Context(), kgo.StringRecord("b")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			m.FenceProducer("checkout")
			if producer.EndTransaction(t.Context(), kgo.TryCommit) == nil {
				t.Error("a fenced producer committed")
			}
		})
	})
}

func TestVirtualFindingsAndURL(t *testing.T) {
	forBrokerAndCluster(t, func(t *testing.T, brokers int) {
		synctest.Test(t, func(t *testing.T) {
			m := startInMemory(t, brokers)
			m.Produce("orders", NewRecord{})
			m.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
			m.WaitPositions("billing")
			if found := fmt.Sprint(m.Findings()); !strings.Contains(found, "billing") {
				t.Errorf("no finding names the group that skipped a record: %s", found)
			}
			client := http.Client{Transport: &http.Transport{DialContext: m.network.Dial}}
			response, err := client.Post(m.URL()+"/records/read", "application/json", strings.NewReader(`{"topic": "orders"}`))
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				t.Error(response.Status)
			}
		})
	})
}

func TestVirtualBranch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startInMemory(t, 1)
		m.Produce("orders", NewRecord{Value: []byte("a")})
		branch := Start(t, WithNetwork(m.network), Branch(m.first.Addr()))
		if n := len(Control(t, branch).Records("orders")); n != 1 {
			t.Errorf("the branch has %d records, want 1", n)
		}
	})
}

func TestVirtualProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startInMemory(t, 1)
		p, err := proxy.Start(proxy.Config{Dial: m.network.Dial, Listen: m.network.Listen,
			Clusters: []proxy.Cluster{{Name: "a", Upstream: []string{m.first.Addr()}, Listen: "127.0.0.1:9192"}}})
		if err != nil {
			t.Fatal(err)
		}
		closeWith(t, p.Close)
		client := m.client(kgo.SeedBrokers(p.Addr()), kgo.ConsumeTopics("orders"))
		m.roundTrip(client, "before")
		m.Stop(1)
		time.Sleep(time.Minute)
		m.Start(1)
		m.roundTrip(client, "after")
	})
}

// Each of these operations waits for time, and excludes other callers meanwhile. If they waited for a
// sync.Mutex, the clock would stop and the test would hang.
func TestVirtualConcurrentCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startInMemory(t, 3)
		ctx, id := t.Context(), int32(3)
		for _, operation := range []func(int) error{
			func(i int) error { return m.API.CreateTopic(ctx, Topic{Name: fmt.Sprint("t", i)}) },
			func(int) error { return m.API.Stop(ctx, &id, false) },
			func(int) error { return m.first.Reset(ctx) },
			func(int) error { return m.first.Close() },
		} {
			var all sync.WaitGroup
			for i := range 3 {
				all.Go(func() {
					if err := operation(i); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
		}
	})
}

// With latency, a change of the quorum waits for the network, and other changes wait for it.
func TestVirtualQuorumChangesWithLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := memnet.New(0)
		slow.SetLink("127.0.0.1", "127.0.0.1", memnet.Link{Delay: 20 * time.Millisecond})
		network := NewNetwork(t)
		network.process = slow.Process("127.0.0.1")
		c := StartCluster(t, 4, WithNetwork(network))
		m := &inMemory{Control(t, c), network, c.Broker(1)}
		m.Stop(4)
		var all sync.WaitGroup
		for range 2 {
			client := m.client()
			all.Go(func() {
				if _, err := client.Broker(1).Request(t.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: 4}); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	})
}

// A channel or timer that passes from a bubble to a later broker crashes the process.
func TestVirtualAndRealTimeAlternate(t *testing.T) {
	test := func(t *testing.T) {
		m := startInMemory(t, 1)
		m.roundTrip(m.client(kgo.ConsumeTopics("orders")), "a")
		var page strings.Builder
		if err := m.first.WriteMetrics(t.Context(), &page); err != nil {
			t.Fatal(err)
		}
		if want := "\nkafka_server_fetchsessioncache_numincrementalfetchsessions 1\n"; !strings.Contains(page.String(), want) {
			t.Errorf("the metrics lack %q", want)
		}
	}
	for range 2 {
		synctest.Test(t, test)
		t.Run("real time", test)
	}
}

func TestVirtualMistakes(t *testing.T) {
	outside := NewNetwork(t)
	synctest.Test(t, func(t *testing.T) {
		wantFailure := func(want string, test func(t *recorder)) {
			t.Helper()
			if got := record(test); !strings.Contains(got, want) {
				t.Errorf("got %q, want %q in it", got, want)
			}
		}
		for want, n := range map[string]*Network{"inside and outside": outside, "from NewNetwork": {}} {
			wantFailure(want, func(t *recorder) { Start(t, WithNetwork(n)) })
			_, dialErr := n.Dial(t.Context(), "tcp", "127.0.0.1:9092")
			_, listenErr := n.Listen("tcp", "127.0.0.1:9092")
			if got := fmt.Sprint(dialErr, listenErr); strings.Count(got, want) != 2 {
				t.Errorf("Dial and Listen: got %q, want %q from both", got, want)
			}
		}
		wantFailure("needs 127.0.0.1", func(t *recorder) {
			Start(t, WithNetwork(NewNetwork(t)), Set("listeners", "PLAINTEXT://localhost:0"))
		})
		wantFailure("brokertest.WithNetwork", func(t *recorder) { Start(t) })
		time.Sleep(time.Until(processStart.AddDate(1, 0, 0)))
		wantFailure("brokertest.WithNetwork", func(t *recorder) { StartCluster(t, 3) })
	})
}

func TestVirtualExampleIsInTheDocs(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	example := strings.Replace(read("network_example_test.go"), "package brokertest_test", "package orders", 1)
	if !strings.Contains(read("../../docs/stack/go.md"), example) {
		t.Error("the example in docs/stack/go.md differs from network_example_test.go")
	}
}
