package interbroker

import (
	"cmp"
	"context"
	"math"
	"net"
	"strconv"
	"sync"

	"weir/broker/internal/cluster/probe"
	"weir/broker/internal/replication/replica"
	"weir/config"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/internal/sys/budget"
	"weir/protocol/response"
)

// Brokers connects to the other brokers of the cluster, at their addresses in the metadata.
type Brokers struct {
	Settings *config.Static
	NodeID   int32
	Listener string                   // the inter-broker listener
	Image    func() *controller.Image // the newest metadata
	Connect  func(ctx context.Context, network, address string) (net.Conn, error)
	Stop     context.Context // done when this broker stops
	Memory   *budget.Pool    // for fetched records; nil for the process's pool
	Lender   *budget.Pool    // is asked for that memory first; may be nil
	Prober   *probe.Prober   // learns from the connections to leaders; may be nil

	shares sync.Map // a *budget.Pool for each leader's id, which its fetchers share
}

// maxResponse limits the response of another broker, in bytes. Records in a response were once in a
// request. If the settings allow very large requests, their records must fit into a response, too.
func (b *Brokers) maxResponse() int {
	return max(response.MaxSize, b.Settings.Int("socket.request.max.bytes")+
		b.Settings.Int("replica.fetch.response.max.bytes"))
}

func (b *Brokers) clientID(purpose string) string {
	return "broker-" + strconv.Itoa(int(b.NodeID)) + "-" + purpose
}

// Pool returns connections that several goroutines share. The purpose is a part of their client id.
func (b *Brokers) Pool(purpose string) *peer.Pool {
	return peer.NewPool(peer.Config{
		Dial:     b.dialBroker,
		ClientID: b.clientID(purpose),
		MaxFrame: b.maxResponse(),
		Timeout:  b.Settings.Duration("request.timeout.ms"),
	})
}

// Leader connects to a broker to fetch from it. It is the function for replica.Config.Dial.
func (b *Brokers) Leader(id int32) (replica.Leader, error) {
	timeout := b.Settings.Duration("replica.socket.timeout.ms")
	nc, err := b.dialLeader(id, timeout)
	if err != nil {
		return nil, err
	}
	l := &leaderConn{Conn: peer.NewConn(nc, b.clientID("fetcher"), b.maxResponse()), timeout: timeout}
	l.memory, l.maxBytes = cmp.Or(b.Memory, budget.Process().Replication), math.MaxInt32
	most := l.memory.Largest() / 3 // one slow leader must not hold back the others
	share, _ := b.shares.LoadOrStore(id, budget.NewPool(l.memory.Name(), budget.SizeFor(most), l.memory.Source()))
	l.share, l.lender = share.(*budget.Pool), b.Lender
	if !b.Settings.IsSet("replica.fetch.response.max.bytes") {
		layers := b.Image().Layers(b.Settings, b.NodeID)
		fetchers := max(int(layers.Int64("num.replica.fetchers")), 1)
		l.maxBytes = most / fetchers
	}
	l.fetch.Version = fetchVersion
	return l, nil
}
