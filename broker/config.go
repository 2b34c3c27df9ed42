package broker

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"log/slog"
	"net"
	"strings"
	"time"

	"weir/broker/datadir"
	"weir/broker/otel"
	"weir/config"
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

	peers      *peers        // the other brokers of a Cluster
	supervisor *supervisor   // nil without control.enable
	ports      *pinnedPorts  // of the node, with a supervisor
	catchUp    time.Duration // how long requests wait for newer metadata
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
	if c.Dial == nil {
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
	if c.catchUp == 0 {
		c.catchUp = maxCatchUp
	}
	if !c.Settings.Bool("control.enable") {
		c.supervisor, c.ports = nil, nil
	} else if c.supervisor == nil {
		c.supervisor, c.ports = newSupervisor(nil), &pinnedPorts{}
	}
}

// randomSource implements controller.Rand.
type randomSource struct{ fill func([]byte) }

// Uint64 implements controller.Rand.
func (r randomSource) Uint64() uint64 {
	var b [8]byte
	r.fill(b[:])
	return binary.LittleEndian.Uint64(b[:])
}

// newUUID returns a random UUID. Like that of Kafka's Uuid.randomUuid, its text form does not begin
// with a hyphen, so that it can be an argument on a command line.
func (c *Config) newUUID() protocol.UUID {
	for {
		var u protocol.UUID
		c.Rand(u[:])
		u[6] = u[6]&0x0f | 0x40 // version 4
		u[8] = u[8]&0x3f | 0x80 // variant 2
		if !strings.HasPrefix(u.String(), "-") {
			return u
		}
	}
}
