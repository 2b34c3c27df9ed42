package interbroker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/cluster/probe"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/protocol"
)

// NewProber returns a Prober of the other brokers' inter-broker addresses. changed is as in probe.Config.
func (b *Brokers) NewProber(log *slog.Logger, changed func()) *probe.Prober {
	offset := int64(-1)
	var targets []probe.Target
	var watched []int32
	return probe.New(probe.Config{
		NodeID: b.NodeID,
		Targets: func() ([]probe.Target, []int32) {
			if img := b.Image(); img.Offset != offset {
				offset, targets, watched = img.Offset, b.targets(img), nil
				if len(targets) > 0 {
					watched = futureLeaders(img, b.NodeID)
				}
			}
			return targets, watched
		},
		Probe:   b.probe,
		Changed: changed,
		Warning: "cannot reach a broker for replication; check that it is running, its advertised.listeners, and the firewalls",
		Log:     log,
	})
}

// targets returns the other brokers in service. A fenced broker has none, so it returns to service
// without old results.
func (b *Brokers) targets(img *controller.Image) (all []probe.Target) {
	for _, other := range img.Brokers() {
		if other.ID == b.NodeID || !img.Active(other.ID) || !img.Active(b.NodeID) {
			continue
		}
		t := probe.Target{ID: other.ID, Epoch: other.Epoch, Address: b.Listener}
		if e, ok := other.Endpoint(b.Listener); ok {
			t.Address = net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		}
		all = append(all, t)
	}
	return all
}

// futureLeaders returns the preferred replicas of a broker's partitions that do not lead them. No
// Fetch may be testing their addresses.
func futureLeaders(img *controller.Image, self int32) (ids []int32) {
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, self) && p.Leader != p.Replicas[0] && !slices.Contains(ids, p.Replicas[0]) {
				ids = append(ids, p.Replicas[0])
			}
		}
	}
	return ids
}

// dialLeader is dialBroker for a connection that the Prober observes.
func (b *Brokers) dialLeader(id int32, timeout time.Duration) (net.Conn, error) {
	nc, err := b.dialBroker(id, timeout)
	if err != nil {
		b.Prober.Doubt(id)
		return nil, err
	}
	return b.Prober.Observe(id, nc), nil
}

// probeTimeout limits the one round trip of a probe after its handshake.
const probeTimeout = 3 * time.Second

// probe connects to a broker, and checks its identity (KIP-1242).
func (b *Brokers) probe(ctx context.Context, t probe.Target) error {
	nc, err := b.dialBroker(t.ID, b.Settings.Duration("replica.socket.timeout.ms"))
	if err != nil {
		return err
	}
	conn := peer.NewConn(nc, b.clientID("probe"), 1<<20)
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	q := &kmsg.ApiVersionsRequest{Version: 5, ClientSoftwareName: "weir", ClientSoftwareVersion: "1",
		ClusterID: &b.Image().ClusterID, NodeID: t.ID}
	body, err := conn.Exchange(q, probeTimeout)
	if err == nil {
		err = checkIdentity(q, body)
	}
	if errors.Is(err, protocol.ErrMalformed) {
		return fmt.Errorf("%w, or it expects another security protocol", probe.ErrWrongNode)
	}
	return err
}

func checkIdentity(q *kmsg.ApiVersionsRequest, body []byte) error {
	if len(body) >= 2 && protocol.Code(binary.BigEndian.Uint16(body)) == protocol.UnsupportedVersion {
		return nil // an emulated release, which cannot confirm its identity
	}
	resp, err := peer.Read(q, body)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.ApiVersionsResponse)
	switch isProduce := func(k kmsg.ApiVersionsResponseApiKey) bool { return kmsg.Key(k.ApiKey) == kmsg.Produce }; {
	case protocol.Code(r.ErrorCode) == protocol.RebootstrapRequired:
		return fmt.Errorf("%w (another node)", probe.ErrWrongNode)
	case !slices.ContainsFunc(r.ApiKeys, isProduce):
		return fmt.Errorf("%w (a controller listener)", probe.ErrWrongNode)
	}
	return nil
}
