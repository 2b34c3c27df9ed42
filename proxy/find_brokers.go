package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"weir/internal/handshake"
	"weir/internal/syserr"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// How long findBrokers waits before its first request, and how often it tries.
const (
	firstFindPause = time.Second
	maxFindTries   = 8 // over four minutes
)

// errNeedsAuthentication explains what a broker with SASL does with an unauthenticated request.
var errNeedsAuthentication = errors.New("the broker closed the connection after ApiVersions: it probably " +
	"requires SASL authentication, and without upstream-sasl only clients can authenticate")

// findBrokers asks the cluster for its brokers, unless a client has done so. Clients that were
// connected before the proxy was restarted return to the ports of the brokers, which the proxy
// opens when it knows them. Before version 4.0, Java clients never return to the bootstrap address.
func (c *cluster) findBrokers() {
	pause := firstFindPause
	for range maxFindTries {
		select {
		case <-time.After(pause):
		case <-c.proxy.ctx.Done():
			return
		}
		c.mu.Lock()
		over := c.closed || len(c.brokers) > 0
		c.mu.Unlock()
		if over {
			return
		}
		err := c.requestBrokers()
		if err == nil {
			return
		}
		// If only clients can log in to the brokers, a client has to be the first.
		c.log.Debug("the brokers have not been discovered yet", "error", err.Error())
		pause *= 2
	}
}

// requestBrokers asks a broker for all brokers, and opens their ports.
func (c *cluster) requestBrokers() error {
	generation := c.generation.Load()
	brokers, err := c.listBrokers(c.proxy.ctx)
	if err != nil {
		return err
	}
	for _, b := range brokers {
		_, err := c.learnBroker(generation, b.NodeID, address{b.Host, b.Port})
		if errors.Is(err, errClosing) {
			return err // the upstream was replaced in the meantime
		}
		if err != nil {
			c.reportHiddenBroker(b.NodeID, err)
		}
	}
	return nil
}

// reportHiddenBroker logs that clients do not see a broker.
func (c *cluster) reportHiddenBroker(id int32, err error) {
	c.logLimited(slog.LevelError, fmt.Sprint("offer ", id),
		"broker cannot be advertised to clients; it is dropped from responses", "broker", id, "error", err.Error())
}

// listBrokers asks a broker for all brokers, and notes which ports they need.
func (c *cluster) listBrokers(ctx context.Context) ([]kmsg.MetadataResponseBroker, error) {
	ctx, cancel := handshake.WithTimeout(ctx, c.proxy.cfg.DialTimeout)
	defer cancel()
	upstream, err := c.dialBroker(ctx, -1)
	if err != nil {
		return nil, err
	}
	defer upstream.Close()
	defer context.AfterFunc(ctx, func() { upstream.Close() })()

	versions, err := c.proxy.greet(upstream)
	if err != nil {
		return nil, err
	}
	metadata, err := askBrokers(upstream, versions)
	if c.config().upstreamLogin() == nil && (errors.Is(err, io.ErrUnexpectedEOF) || syserr.IsReset(err)) {
		return nil, errNeedsAuthentication
	}
	if err != nil {
		return nil, err
	}
	c.noteBrokers(metadata)
	return metadata.Brokers, nil
}

// noteBrokers notes which ports the brokers of the cluster need. Brokers that are down have no
// address in the metadata, but partitions name them.
func (c *cluster) noteBrokers(metadata *kmsg.MetadataResponse) {
	if !c.config().hasBrokerPorts() {
		return
	}
	known := map[int32]bool{}
	for _, b := range metadata.Brokers {
		known[b.NodeID] = true
	}
	for i := range metadata.Topics {
		for _, p := range metadata.Topics[i].Partitions {
			for _, id := range p.Replicas {
				known[id] = true
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.proxy.ports.setBrokers(c.name, slices.Sorted(maps.Keys(known)), c.bootstrap != nil)
	if !c.isListed() {
		close(c.listed)
	}
}

// isListed reports whether noteBrokers was called.
func (c *cluster) isListed() bool {
	select {
	case <-c.listed:
		return true
	default:
		return false
	}
}

// greet sends ApiVersions. Another proxy, or this one, recognizes a loop by this request.
func (p *Proxy) greet(broker *upstreamConn) (*kmsg.ApiVersionsResponse, error) {
	q := kmsg.NewPtrApiVersionsRequest()
	q.Version = loopMarkSince
	q.ClientSoftwareName = "weir-proxy"
	q.ClientSoftwareVersion = "1"
	if err := p.markRequest(q); err != nil {
		return nil, err
	}
	resp, err := broker.roundTrip(q)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.ApiVersionsResponse), nil
}

// askBrokers returns the metadata of the cluster that a broker belongs to, with all brokers.
// versions are those that the broker supports.
func askBrokers(broker *upstreamConn, versions *kmsg.ApiVersionsResponse) (*kmsg.MetadataResponse, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Version = 1
	q.Topics = []kmsg.MetadataRequestTopic{}
	for _, k := range versions.ApiKeys {
		if k.ApiKey == q.Key() && k.MaxVersion >= leastMetadataVersion {
			// The replicas of this topic are usually on all brokers. Earlier versions would create
			// it.
			q.Version = leastMetadataVersion
			q.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("__consumer_offsets")}}
		}
	}
	resp, err := broker.roundTrip(q)
	if err != nil {
		return nil, err
	}
	metadata := resp.(*kmsg.MetadataResponse)
	if len(metadata.Brokers) == 0 {
		return nil, errors.New("the cluster has no brokers yet")
	}
	return metadata, nil
}
