package v3

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema"
	"weir/schema/avro"
	"weir/schema/jsonschema"
	"weir/schema/protobuf"
	"weir/schema/remote"
	"weir/services/registry"
	"weir/services/registry/store"
	"weir/services/rest/schemas"
)

// newRegistry starts a schema registry on a cluster, and returns a client for it.
func newRegistry(t *testing.T, broker string) *schemas.Client {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	url := "http://" + listener.Addr().String()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := store.Open(ctx, store.Config{
		Client:  []kgo.Opt{kgo.SeedBrokers(broker)},
		Topic:   "_schemas",
		Group:   "schema-registry",
		Address: url,
		Formats: map[schema.Type]schema.Format{
			schema.Avro:       avro.Format{},
			schema.JSONSchema: jsonschema.Format{},
			schema.Protobuf:   protobuf.Format{},
		},
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: registry.New(registry.Config{
		Store: s, ClusterID: func() string { return "" }, Log: slog.New(slog.DiscardHandler),
	})}
	go server.Serve(listener) //nolint:errcheck // ends when the test closes the server
	t.Cleanup(func() {
		server.Close()
		s.Close()
	})
	return schemas.New(remote.Config{URLs: []string{url}}, nil)
}
