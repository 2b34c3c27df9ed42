package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"weir/internal/net/handshake"
	"weir/internal/sys/syserr"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// firstFindPause is the time before the proxy first asks for brokers, unless it has restored some.
const firstFindPause = time.Second

// defaultRefresh is the time between two refreshes of the brokers. Tests change it.
var defaultRefresh = 15 * time.Second

// retryPause is the shortest time between two requests for the brokers.
func (c *cluster) retryPause() time.Duration { return c.proxy.cfg.refreshEvery / 15 }

// rejectedPause counts the refreshes that only probe, after the brokers have demanded authentication. Brokers
// log each such request as a failure.
const rejectedPause = 40

// errNeedsAuthentication explains what a broker with SASL does with an unauthenticated request.
var errNeedsAuthentication = errors.New("the broker closed the connection after ApiVersions: it probably " +
	"requires SASL authentication, and without upstream-sasl only clients can authenticate")

// refreshBrokers keeps the topology current until the cluster is closed. Clients can hold the address of a
// broker that no response has named to this process: they got it from another proxy, or before a restart.
func (c *cluster) refreshBrokers() {
	v, pause := c.config(), c.proxy.cfg.refreshEvery
	c.mu.Lock()
	isRestored := len(c.brokers) > 0
	c.mu.Unlock()
	switch {
	case isRestored:
		pause = 0
	case v.SNI || v.hasFixedPorts() && !v.Single:
		pause = min(pause, firstFindPause)
	}
	for round, last := 0, time.Now(); c.awaitRefresh(last, pause); round++ {
		c.probeAll(c.removed, c.addrsToProbe())
		err := errNeedsAuthentication
		if !c.needsClients.Load() || round%rejectedPause == 0 {
			err = c.requestBrokers()
		}
		if last = time.Now(); err == nil || c.needsClients.Load() {
			pause = c.proxy.cfg.refreshEvery
			continue
		}
		c.log.Debug("the brokers have not been refreshed", "error", err.Error())
		pause = min(max(2*pause, c.retryPause()), c.proxy.cfg.refreshEvery)
	}
}

// addrsToProbe returns the bootstrap servers, and the brokers that have failed and may have recovered.
func (c *cluster) addrsToProbe() []string {
	return slices.DeleteFunc(c.bootstrapAddrs(), func(addr string) bool {
		return !slices.Contains(c.config().Upstream, addr) && c.probes.failure(addr) == nil
	})
}

// awaitRefresh waits until a pause after the last refresh has ended, or less after a failed connection.
// Meanwhile it stores changes. It returns false if the cluster is closed.
func (c *cluster) awaitRefresh(last time.Time, pause time.Duration) bool {
	for {
		select {
		case <-c.changed:
			c.rememberBrokers()
		case <-c.doubted:
			pause = min(pause, c.retryPause())
		case <-time.After(pause - time.Since(last)):
			return true
		case <-c.removed.Done():
			return false
		}
	}
}

// requestBrokers asks a broker for all brokers, and opens their ports.
func (c *cluster) requestBrokers() error {
	generation := c.generation.Load()
	brokers, err := c.listBrokers(c.removed)
	if errors.Is(err, errNeedsAuthentication) && !c.needsClients.Swap(true) {
		c.warnOfClosedPorts()
	}
	if err != nil {
		return err
	}
	c.needsClients.Store(false)
	return c.learnBrokers(generation, brokers)
}

// learnBrokers fails if the upstream has been replaced since generation.
func (c *cluster) learnBrokers(generation int32, brokers []kmsg.MetadataResponseBroker) error {
	for _, b := range brokers {
		_, err := c.learnBroker(generation, b.NodeID, address{b.Host, b.Port})
		if errors.Is(err, errClosing) {
			return err
		}
		if err != nil {
			c.reportHiddenBroker(b.NodeID, err)
		}
	}
	return nil
}

// warnOfClosedPorts reports the only case in which the proxy cannot serve the addresses that clients hold.
func (c *cluster) warnOfClosedPorts() {
	if !c.config().hasBrokerPorts() || c.proxy.cfg.RememberBrokers != nil {
		return
	}
	c.warnedOfPorts.Do(func() {
		c.log.Warn("the proxy cannot list the brokers, because only clients can authenticate. After a restart, " +
			"the brokers' ports stay closed until a client uses the bootstrap address, which running Java clients " +
			"before 4.0 never do: set the top-level key state to a directory in which the proxy stores the ports")
	})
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
	if err := c.pause.await(ctx); err != nil {
		return nil, err
	}
	config := c.config().withAnyLogin()
	upstream, err := c.dialAny(ctx, config, c.bootstrapAddrs())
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
	if config.upstreamLogin() == nil && (errors.Is(err, io.ErrUnexpectedEOF) || syserr.IsReset(err)) {
		return nil, errNeedsAuthentication
	}
	if err != nil {
		return nil, err
	}
	c.noteBrokers(metadata)
	return metadata.Brokers, nil
}

// withAnyLogin returns the configuration for listing brokers. If SASL passes through, the proxy may have
// credentials for another purpose.
func (v Cluster) withAnyLogin() *Cluster {
	if v.upstreamLogin() == nil {
		v.UpstreamMechanism = cmp.Or(v.SwitchMechanism, v.TokensMechanism)
	}
	return &v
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
