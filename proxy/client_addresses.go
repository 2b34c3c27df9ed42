package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"weir/internal/net/handshake"
	"weir/internal/net/socket"
)

// ClientAddresses are the addresses that the clients of a cluster are told, as host:port. The port
// is 0 if the system will choose it when the proxy starts.
type ClientAddresses struct {
	Cluster   string
	Bootstrap string
	Brokers   []BrokerForClients // by id; empty if all brokers share Bootstrap
	// Unknown says why the ids of the brokers are not known. Brokers then has examples.
	Unknown error
}

// BrokerForClients is the address at which clients reach a broker.
type BrokerForClients struct {
	ID   int32
	Addr string
}

// exampleBrokers are shown if a cluster does not say which brokers it has.
var exampleBrokers = []int32{0, 1, 2}

// ListClientAddresses returns what clients are told that reach the proxy at host. It asks the
// clusters for their brokers, and opens no listener for clients.
func ListClientAddresses(ctx context.Context, cfg Config, host string) ([]ClientAddresses, error) {
	p, err := newProxy(cfg)
	if err != nil {
		return nil, err
	}
	defer p.Close()
	defer context.AfterFunc(ctx, p.cancel)()
	ctx, cancel := handshake.WithTimeout(ctx, listLimit)
	defer cancel()
	all := make([]ClientAddresses, len(p.cfg.Clusters))
	var asked sync.WaitGroup
	for i, v := range p.cfg.Clusters {
		asked.Go(func() { all[i] = p.newCluster(v).listClientAddresses(ctx, host) })
	}
	asked.Wait()
	return all, nil
}

func (c *cluster) listClientAddresses(ctx context.Context, host string) ClientAddresses {
	view := clientView{cluster: c, host: host}
	_, port, _ := splitAddr(c.config().Listen)
	shown := ClientAddresses{Cluster: c.name, Bootstrap: view.advertise(port).String()}
	if c.config().Single {
		return shown
	}
	ids, err := c.listBrokerIDs(ctx)
	if len(ids) == 0 {
		ids = exampleBrokers
		shown.Unknown = err
	}
	for _, id := range ids {
		if c.config().hasBrokerPorts() {
			port = c.proxy.ports.portOf(c.name, id)
		}
		shown.Brokers = append(shown.Brokers, BrokerForClients{id, view.advertiseBroker(id, port).String()})
	}
	return shown
}

// Connect connects to all addresses, and closes the connections at once. It returns an error for
// each address that does not answer. It does not try the brokers that are only examples.
func (a *ClientAddresses) Connect(ctx context.Context) []error {
	tried := []string{a.Bootstrap}
	if a.Unknown == nil {
		for _, b := range a.Brokers {
			tried = append(tried, b.Addr)
		}
	}
	slices.Sort(tried)
	tried = slices.DeleteFunc(slices.Compact(tried), func(addr string) bool { return strings.HasSuffix(addr, ":0") })
	failures := make([]error, len(tried))
	var done sync.WaitGroup
	for i, addr := range tried {
		done.Go(func() {
			nc, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			if err != nil {
				failures[i] = fmt.Errorf("%s (%w)", addr, socket.Cause(err))
				return
			}
			nc.Close()
		})
	}
	done.Wait()
	return slices.DeleteFunc(failures, func(err error) bool { return err == nil })
}

// listBrokerIDs returns the ids of the brokers, in order.
func (c *cluster) listBrokerIDs(ctx context.Context) ([]int32, error) {
	brokers, err := c.listBrokers(ctx)
	if err != nil && ctx.Err() != nil {
		err = errors.New("no broker responded in time")
	}
	ids := slices.Clone(c.proxy.ports.brokers(c.name)) // also those that are down
	for _, b := range brokers {
		if !slices.Contains(ids, b.NodeID) {
			ids = append(ids, b.NodeID)
		}
	}
	slices.Sort(ids)
	return ids, err
}
