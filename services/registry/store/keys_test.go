package store

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/protocol"
	"weir/schema/state"
)

const (
	keks     = "/dek-registry/v1/keks"
	cardsKEK = `{"name":"cards","kmsType":"local-kms","kmsKeyId":"k"}`
)

func (n *node) get(t *testing.T, path string) string {
	resp, err := http.Get(n.url + path)
	if err != nil {
		t.Error(err)
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body) // a partial body fails the comparison
	return strings.TrimSpace(string(body))
}

// Like serializers, the creators read the key after a conflict. All must get the same, also after resets and at a new registry.
func TestConcurrentKeys(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	nodes := []*node{startNode(t, b.Addr()), startNode(t, b.Addr())}
	if slices.Contains(listTopics(t, b.Addr()), protocol.KeyTopic) {
		t.Error("the topic exists before a client has asked for a key")
	}
	if _, err := nodes[1].post(keks, cardsKEK); err != nil {
		t.Fatal(err)
	}
	stored := map[string]string{}
	for round := range 3 {
		path := fmt.Sprint(keks, "/cards/deks/s", round)
		var running sync.WaitGroup
		var created atomic.Int32
		got := make([]string, 8)
		for i := range got {
			running.Go(func() {
				_, err := nodes[i%2].post(path, fmt.Sprintf(`{"encryptedKeyMaterial":"m%d"}`, i))
				if err == nil {
					created.Add(1)
				} else if !strings.Contains(err.Error(), "40971") {
					t.Error(err)
				}
				got[i] = nodes[i%2].get(t, path)
			})
		}
		running.Wait()
		if stored[path] = got[0]; created.Load() != 1 || len(slices.Compact(got)) != 1 || !strings.Contains(got[0], `Material":"m`) {
			t.Fatalf("%d creators succeeded, and they read %q", created.Load(), got)
		}
		if err := b.Reset(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes {
		n.store.keys.Read(func(*state.State) {
			if n.store.keys.isOld || n.store.keys.hasLost.Load() {
				t.Error("after a reset, a registry takes its keys for lost")
			}
		})
	}
	for _, n := range append(nodes, startNode(t, b.Addr())) {
		for path, want := range stored {
			if got := n.get(t, path); got != want {
				t.Errorf("%s: got %s, want %s", path, got, want)
			}
		}
	}
}

func TestKeyTopicMustNotExpire(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{cleanupPolicy: new("compact,delete")}, protocol.KeyTopic); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, b.Addr())
	if got := n.get(t, keks+"/cards"); !strings.Contains(got, "50302") || !strings.Contains(got, "would lose encryption keys") {
		t.Errorf("got %s", got)
	}
	for range 2 { // the second deletion concerns a topic that the registry uses
		if _, err := admin.DeleteTopic(t.Context(), protocol.KeyTopic); err != nil {
			t.Fatal(err)
		}
		if _, err := n.post(keks, cardsKEK); err != nil {
			t.Fatal(err)
		}
	}
}
