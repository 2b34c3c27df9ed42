package client

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Endpoints are the kinds of addresses that DescribeCluster returns.
const (
	BrokerEndpoints     int8 = 1
	ControllerEndpoints int8 = 2
)

// ToControllers makes Manage and DescribeCluster send their requests directly to controllers. The
// client's bootstrap servers must be controllers. This works even if no broker is running.
func (c *caller) ToControllers() { c.endpoints = ControllerEndpoints }

// Controllers reports whether the client talks to controllers.
func (c *caller) Controllers() bool { return c.endpoints == ControllerEndpoints }

// brokersOnly refuses an operation that Kafka's admin client does not send to controllers.
func (c *caller) brokersOnly() error {
	if !c.Controllers() {
		return nil
	}
	return &Exception{Class: "org.apache.kafka.common.errors.UnsupportedEndpointTypeException",
		Message: "This Admin API is not yet supported when communicating directly with the controller quorum."}
}

// Manage is like Call, for requests that change or describe the whole cluster. Brokers forward
// these requests to the active controller.
func (c *caller) Manage(ctx context.Context, call string, req kmsg.Request) (kmsg.Response, error) {
	if !c.Controllers() {
		return c.Call(ctx, call, req)
	}
	identify(req)
	return c.retry(ctx, call, func(ctx context.Context) (kmsg.Response, error) {
		active, err := c.activeController(ctx)
		if err != nil {
			return nil, err
		}
		return active.RetriableRequest(ctx, req)
	})
}

// DescribeCluster returns the id of the cluster and its nodes. If fenced is set, the nodes include
// fenced brokers.
func (c *Client) DescribeCluster(ctx context.Context, fenced bool) (*kmsg.DescribeClusterResponse, error) {
	answer, err := c.retry(ctx, "listNodes", func(ctx context.Context) (kmsg.Response, error) {
		return c.describeCluster(ctx, fenced)
	})
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeClusterResponse)
	HashOrderFunc(resp.Brokers, 0, func(b kmsg.DescribeClusterResponseBroker) int32 { return b.NodeID })
	return resp, Failure(resp.ErrorCode, resp.ErrorMessage)
}

// KnownBroker is a broker that a cluster knows.
type KnownBroker struct {
	ID            int32
	Address, Rack string
	Up            bool // the broker runs
}

// KnownBrokers returns the brokers by id, also those that are registered and do not run. Old
// clusters list only brokers that run: metadata has them.
func (c *Client) KnownBrokers(ctx context.Context, metadata kadm.Metadata) (all []KnownBroker) {
	add := func(id int32, host string, port int32, rack *string, up bool) {
		known := KnownBroker{ID: id, Address: net.JoinHostPort(host, strconv.Itoa(int(port))), Up: up}
		if rack != nil {
			known.Rack = *rack
		}
		all = append(all, known)
	}
	if resp, err := c.DescribeCluster(ctx, true); err == nil {
		for _, node := range resp.Brokers {
			add(node.NodeID, node.Host, node.Port, node.Rack, !node.IsFenced)
		}
	} else {
		for _, node := range metadata.Brokers {
			add(node.NodeID, node.Host, node.Port, node.Rack, true)
		}
	}
	slices.SortFunc(all, func(a, b KnownBroker) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// describeCluster asks the bootstrap servers, one after the other.
func (c *caller) describeCluster(ctx context.Context, fenced bool) (kmsg.Response, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.EndpointType = max(c.endpoints, BrokerEndpoints)
	req.IncludeFencedBrokers = fenced
	var failed error
	for _, seed := range c.Client.SeedBrokers() {
		resp, err := seed.RetriableRequest(ctx, req)
		if err == nil {
			return resp, nil
		}
		failed = err
	}
	return nil, failed
}

var errNoNode = errors.New("the node is offline")

// CallNode is like CallBroker, but also works for a client that talks to controllers.
func (c *caller) CallNode(ctx context.Context, id int32, call string, req kmsg.Request) (kmsg.Response, error) {
	if !c.Controllers() {
		return c.CallBroker(ctx, id, call, req)
	}
	identify(req)
	return c.retry(ctx, call, func(ctx context.Context) (kmsg.Response, error) {
		node, err := c.controller(ctx, func(*kmsg.DescribeClusterResponse) int32 { return id })
		if err != nil {
			return nil, err
		}
		return node.RetriableRequest(ctx, req)
	})
}

// activeController finds the active controller.
func (c *caller) activeController(ctx context.Context) (*kgo.Broker, error) {
	return c.controller(ctx, func(resp *kmsg.DescribeClusterResponse) int32 { return resp.ControllerID })
}

// controller finds a controller in the description of the cluster, and makes it the first bootstrap
// server.
func (c *caller) controller(
	ctx context.Context, choose func(*kmsg.DescribeClusterResponse) int32,
) (*kgo.Broker, error) {
	answer, err := c.describeCluster(ctx, false)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeClusterResponse)
	if err := Failure(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	found := false
	id := choose(resp)
	var addresses []string
	for _, b := range resp.Brokers {
		address := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		if b.NodeID != id {
			addresses = append(addresses, address)
			continue
		}
		found, addresses = true, slices.Insert(addresses, 0, address)
	}
	if !found {
		return nil, errNoNode
	}
	if err := c.Client.UpdateSeedBrokers(addresses...); err != nil {
		return nil, err
	}
	return c.Client.SeedBrokers()[0], nil
}

// controllers returns the controllers, by their ids.
func (c *Client) controllers(ctx context.Context) ([]Node, error) {
	resp, err := c.DescribeCluster(ctx, false)
	if err != nil {
		return nil, err
	}
	var nodes []Node
	for _, b := range resp.Brokers {
		nodes = append(nodes, Node{ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack})
	}
	return nodes, nil
}
