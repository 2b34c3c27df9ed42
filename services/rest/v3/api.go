package v3

import (
	"log/slog"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/services/rest/cluster"
	"weir/services/rest/schemas"
)

// Config says how the API reaches its cluster.
type Config struct {
	// Client has the options of the Kafka client, at least the addresses of brokers.
	Client   []kgo.Opt
	Producer []kgo.Opt // further options of the client that produces
	// URL is the address in the links of answers, such as http://host:8082. If it is empty, links
	// have the address to which the client has sent its request.
	URL string
	// Schemas encodes keys and values that have a schema. Without it, such records are refused.
	Schemas *schemas.Client
	// Log gets the errors that the cluster causes.
	Log *slog.Logger
}

// API is the handler for all paths below /v3.
type API struct {
	Config
	producer *cluster.Producer
	admin    *kadm.Client // for requests that use cached metadata, which the producer may keep for longer
	routes   http.Handler
}

// New returns the handler. It connects to the cluster with the first request.
func New(c Config) (*API, error) {
	admin, err := kadm.NewOptClient(c.Client...)
	if err != nil {
		return nil, err
	}
	producer, err := cluster.NewProducer(slices.Concat(c.Client, c.Producer))
	if err != nil {
		admin.Close()
		return nil, err
	}
	producer.Log = c.Log
	a := &API{Config: c, producer: producer, admin: admin}
	a.routes = a.newRoutes()
	return a, nil
}

// Close disconnects from the cluster. Requests that still run fail.
func (a *API) Close() {
	a.producer.Client.Close()
	a.admin.Close()
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.routes.ServeHTTP(w, r) }
