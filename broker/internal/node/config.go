package node

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"weir/broker/fault"
	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/request/stale"
	"weir/broker/otel"
	"weir/broker/trace"
	"weir/config"
	"weir/controller/raft"
	"weir/internal/net/resolve"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/wal/vfs"
)

// Config is broker.Config with its defaults filled in, and what outlasts a run.
type Config struct {
	Settings                *config.Static
	Logger                  *slog.Logger
	Version                 string
	LoginFile               string
	Spans                   *otel.Exporter
	SchemaRegistry          []string
	SchemaRegistryUser      string
	SchemaRegistryTransport http.RoundTripper
	SchemaRegistryReport    protocol.RegistryReport
	Now                     func() time.Time
	Rand                    func(b []byte)
	Dial                    func(ctx context.Context, network, address string) (net.Conn, error)
	Lookup                  resolve.Lookup                                      // for the names of other nodes; nil if Dial has its own network
	Listen                  func(network, address string) (net.Listener, error) // may be nil
	ListenPacket            func(network, address string) (net.PacketConn, error)
	FS, MetadataFS          vfs.FS

	Budget  *budget.Budget // nil for a part of the process's budget
	CatchUp time.Duration  // how long requests wait for newer metadata; 0 for maxCatchUp
	Peers   *Peers         // nil outside a broker.Cluster
	Stale   *stale.Tracker // shared with the Peers
	Faults  *fault.Set     // nil without control.enable
	Witness raft.Witness   // may be nil
	Tap     *trace.Tap     // gets the requests; may be nil

	Rejoin *lineage.Rejoin // with which the previous run has ended, or nil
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
