package store

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/schema"
	"weir/schema/avro"
	"weir/services/registry"
)

// node is a registry with its HTTP server.
type node struct {
	url   string
	store *Store
	http  *http.Server
}

func startNode(t *testing.T, broker string) *node {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &node{url: "http://" + listener.Addr().String()}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n.store, err = Open(ctx, Config{
		Client:  []kgo.Opt{kgo.SeedBrokers(broker)},
		Topic:   "_schemas",
		Group:   "schema-registry",
		Address: n.url,
		Formats: map[schema.Type]schema.Format{
			schema.Avro: avro.Format{},
		},
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	n.http = &http.Server{Handler: registry.New(registry.Config{
		Store: n.store, Keys: n.store.Keys, ClusterID: func() string { return "" }, Log: slog.New(slog.DiscardHandler),
	})}
	go n.http.Serve(listener) //nolint:errcheck // ends when the test closes the server
	t.Cleanup(n.stop)
	return n
}

func (n *node) stop() {
	n.http.Close()
	n.store.Close()
}

// register registers an Avro schema, and returns the answer.
func (n *node) register(subject, fields string) (string, error) {
	text := strings.ReplaceAll(`{"type":"record","name":"R","fields":[`+fields+`]}`, `"`, `\"`)
	return n.post("/subjects/"+subject+"/versions", `{"schema":"`+text+`"}`)
}

func (n *node) post(path, body string) (string, error) {
	resp, err := http.Post(n.url+path, "application/json", strings.NewReader(body))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", resp.Status, answer)
	}
	return strings.TrimSpace(string(answer)), err
}

func (n *node) delete(path string) error {
	r, err := http.NewRequest(http.MethodDelete, n.url+path, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("delete %s: %s", path, resp.Status)
	}
	return nil
}

func field(name string) string {
	return fmt.Sprintf(`{"name":"%s","type":"int","default":0}`, name)
}

// TestTwoRegistries registers schemas at two registries, of which one writes, and then at the one
// that is left.
func TestTwoRegistries(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	first := startNode(t, b.Addr())
	second := startNode(t, b.Addr())
	const schemas = 20
	var mu sync.Mutex
	ids := map[string]string{} // by answer, the schema
	var wait sync.WaitGroup
	for i := range schemas {
		wait.Go(func() {
			name := fmt.Sprint("f", i)
			for _, n := range []*node{first, second} {
				id, err := n.register("s"+name, field(name))
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				if old, used := ids[id]; used && old != name {
					t.Errorf("%s and %s have the same answer %s", old, name, id)
				}
				ids[id] = name
				mu.Unlock()
			}
		})
	}
	wait.Wait()
	if len(ids) != schemas {
		t.Errorf("%d schemas have %d ids", schemas, len(ids))
	}
	first.stop()
	if _, err := second.register("last", field("last")); err != nil {
		t.Error(err)
	}

	third := startNode(t, b.Addr())
	for id, name := range ids {
		if got, err := third.register("s"+name, field(name)); err != nil || got != id {
			t.Errorf("%s: %s, %v, want %s", name, got, err, id)
		}
	}
}

func TestTopicThatLosesSchemas(t *testing.T) {
	b := brokertest.Start(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{
		Topic: "plain",
		Value: []byte("x"),
	}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	_, err = Open(t.Context(), Config{
		Client:  []kgo.Opt{kgo.SeedBrokers(b.Addr())},
		Topic:   "plain",
		Group:   "g",
		Address: "http://localhost:1",
	})
	if err == nil || !strings.Contains(err.Error(), "cleanup.policy=delete") {
		t.Errorf("got %v", err)
	}
}
