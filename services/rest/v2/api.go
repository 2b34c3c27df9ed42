package v2

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
	"weir/services/rest/cluster"
	"weir/services/rest/consumer"
	"weir/services/rest/schemas"
)

// maxInstances limits the consumer instances. One that reads has connections to several brokers.
const maxInstances = 1000

// Config says how the API reaches its cluster, and what it does for consumers.
type Config struct {
	Client   []kgo.Opt // the options of each Kafka client, at least the addresses of brokers
	Producer []kgo.Opt // further options of the client that produces
	Consumer []kgo.Opt // further options of the clients that consume
	// URL is the address in answers, such as http://host:8082. If it is empty, answers have the
	// address to which the client has sent its request.
	URL string
	ID  string // of this server, in the names of consumer instances
	// Schemas converts keys and values that have a schema. Without it, such records are refused.
	Schemas *schemas.Client

	// Consumers, from NewConsumers, is shared with the APIs of other owners, and outlasts this one. It may be nil.
	Consumers *consumer.Pool
	Owner     consumer.Owner

	Instances  consumer.Settings // what clients do not choose for their consumer instances
	Idle       time.Duration     // an instance without a request for so long is closed
	FetchBytes int64             // the largest answer to a request for records
	Log        *slog.Logger
}

// API is the handler for the paths of version 2.
type API struct {
	Config
	producer  *cluster.Producer
	admin     *kadm.Client
	consumers *consumer.Pool
	routes    http.Handler
}

// NewConsumers returns an empty pool of consumer instances.
func NewConsumers(c Config) *consumer.Pool {
	return consumer.NewPool(consumer.Config{Idle: c.Idle, Limit: httpmemory.Scale(maxInstances), Log: c.Log})
}

// New returns the handler. It connects to the cluster with the first request.
func New(c Config) (*API, error) {
	a := &API{Config: c}
	client, err := kgo.NewClient(c.Client...)
	if err != nil {
		return nil, err
	}
	a.admin = kadm.NewClient(client)
	a.producer, err = cluster.NewProducer(slices.Concat(c.Client, c.Producer))
	if err != nil {
		client.Close()
		return nil, err
	}
	a.producer.Log = c.Log
	dial, _ := client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	a.consumers = cmp.Or(c.Consumers, NewConsumers(c)).For(c.Owner, slices.Concat(c.Client, c.Consumer), dial, a.admin)
	a.routes = a.newRoutes()
	return a, nil
}

// Close closes the consumer instances, and disconnects from the cluster.
func (a *API) Close() {
	if a.Consumers == nil {
		a.consumers.Close()
	}
	a.producer.Client.Close()
	a.admin.Close()
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.routes.ServeHTTP(w, r) }
