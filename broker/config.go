package broker

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net"
	"net/http"
	"time"

	"weir/broker/datadir"
	"weir/broker/internal/node"
	"weir/broker/otel"
	"weir/config"
	"weir/controller/raft"
	"weir/internal/net/resolve"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/wal/vfs"
)

// Config is the configuration of a broker. With the zero value, the broker runs like "weir broker"
// without any settings.
type Config struct {
	Settings *config.Static // nil: all defaults
	Logger   *slog.Logger   // nil: slog.Default()
	Version  string         // of the program, for status and metrics; "" if it is unknown
	// LoginFile is the path of a JAAS login configuration file. Users of Kafka name it in
	// KAFKA_OPTS with -Djava.security.auth.login.config. SASL listeners use it if sasl.jaas.config
	// is not set.
	LoginFile string
	Spans     *otel.Exporter // exports a span for each request; nil for no spans
	// SchemaRegistry has the URLs of a schema registry in this process. The broker asks it for the
	// schema ids in records, unless confluent.schema.registry.url names another one.
	SchemaRegistry []string
	// SchemaRegistryUser logs the broker in to that registry, as name:password. It may be empty.
	SchemaRegistryUser string
	// SchemaRegistryTransport sends the requests to that registry. Nil connects to its URLs.
	SchemaRegistryTransport http.RoundTripper
	// SchemaRegistryReport tells Weir's commands where they reach that registry.
	SchemaRegistryReport protocol.RegistryReport

	// The clock, random numbers and network of the broker. Nil stands for the real ones.
	Now    func() time.Time
	Rand   func(b []byte) // fills b with random bytes, for the ids of topics, clusters and sessions
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Listen func(network, address string) (net.Listener, error)
	// ListenPacket is for gossip, on the port of the listener that other nodes connect to.
	ListenPacket func(network, address string) (net.PacketConn, error)
	// FS is for the logs of partitions. It must show the files of the operating system, which
	// libraries use directly: FS can make operations fail or slow, but not move files elsewhere.
	FS vfs.FS
	// MetadataFS changes and syncs the files of the metadata, with the same restriction. Nil stands
	// for the operating system, whatever FS is.
	MetadataFS vfs.FS

	budget  *budget.Budget
	lookup  resolve.Lookup // set with the default Dial
	witness raft.Witness
	catchUp time.Duration // how long requests wait for newer metadata
}

// setDefaults replaces nil fields with their defaults.
func (c *Config) setDefaults() {
	if c.Settings == nil {
		c.Settings, _, _ = config.Resolve() // defaults alone always resolve
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Rand == nil {
		// never fails: crypto/rand ends the process instead
		c.Rand = func(b []byte) { rand.Read(b) }
	}
	if c.budget == nil {
		c.budget = budget.ForNode()
		if c.Dial != nil {
			// A broker on its own network may run in a synctest bubble, whose goroutines must not be
			// woken from another bubble.
			c.budget = budget.New(c.budget.Limits)
		}
	}
	if c.Dial == nil {
		c.lookup = net.DefaultResolver.LookupIPAddr
		c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, network, address)
		}
	}
	if c.ListenPacket == nil {
		c.ListenPacket = net.ListenPacket
	}
	if c.FS == nil {
		c.FS = datadir.Files(c.Settings)
	}
	if c.MetadataFS == nil {
		c.MetadataFS = vfs.OS
	}
}

func nodeConfig(c Config) node.Config {
	c.setDefaults()
	return node.Config{
		Settings: c.Settings, Logger: c.Logger, Version: c.Version, LoginFile: c.LoginFile, Spans: c.Spans,
		SchemaRegistry: c.SchemaRegistry, SchemaRegistryUser: c.SchemaRegistryUser, Now: c.Now, Rand: c.Rand,
		Dial: c.Dial, Listen: c.Listen, ListenPacket: c.ListenPacket, FS: c.FS, MetadataFS: c.MetadataFS,
		SchemaRegistryTransport: c.SchemaRegistryTransport, CatchUp: c.catchUp, Budget: c.budget, Witness: c.witness,
		SchemaRegistryReport: c.SchemaRegistryReport, Lookup: c.lookup,
	}
}
