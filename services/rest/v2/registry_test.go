package v2

import (
	"log/slog"
	"net/http/httptest"
	"testing"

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

// startRegistry runs a schema registry on a cluster until the test ends, and returns a client of
// the registry.
func startRegistry(t *testing.T, client []kgo.Opt) *schemas.Client {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	state, err := store.Open(t.Context(), store.Config{
		Client: client,
		Topic:  "_schemas",
		Group:  "schema-registry",
		// The only registry of the cluster never sends requests to this address.
		Address: "http://127.0.0.1:1",
		Formats: map[schema.Type]schema.Format{
			schema.Avro:       avro.Format{},
			schema.JSONSchema: jsonschema.Format{},
			schema.Protobuf:   protobuf.Format{},
		},
		Log: log,
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(registry.New(registry.Config{
		Store: state, ClusterID: state.ClusterID, Log: log,
	}))
	t.Cleanup(func() {
		server.Close()
		state.Close()
	})
	return schemas.New(remote.Config{URLs: []string{server.URL}}, nil)
}
