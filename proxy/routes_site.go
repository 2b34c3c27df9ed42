package proxy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/handshake"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/proxy/internal/apis"
)

const (
	// maxRoutes bounds the routes of a cluster, so that the ids of all brokers fit in an int32.
	maxRoutes = 1000
	// siteBrokers is the distance between the broker ids of two clusters, as clients see them.
	// Brokers of the home cluster keep their ids. Broker 3 of the first route gets id 1000003.
	siteBrokers = 1_000_000
	// The proxy asks each cluster for its brokers and versions this often, and more often while
	// the cluster is down.
	visitPause = 10 * time.Second
	retryPause = 500 * time.Millisecond
)

// errSiteDown reports that no broker of a cluster can be reached.
var errSiteDown = errors.New("the cluster of this topic is unavailable")

// sites are the clusters in which the topics of a virtual cluster live.
type sites struct {
	names *topicNames
	all   []*site // by index; the first is the home cluster
	stop  context.CancelFunc

	described string // by describeRoutes
}

// site is one of these clusters. A goroutine visits it regularly. Requests to a cluster that was
// down at the latest visit fail at once, so that they do not delay requests to the others.
type site struct {
	index   int
	names   *topicNames
	cluster *cluster
	wake    chan struct{} // a request failed, so the next visit is due
	visited chan struct{} // closed after the first visit
	down    atomic.Bool

	mu       sync.Mutex
	brokers  []kmsg.MetadataResponseBroker // at the latest visit
	id       *string                       // of the cluster
	versions map[int16]kmsg.ApiVersionsResponseApiKey
}

// openSites returns the clusters of a virtual cluster with routes, or nil if it has none.
func (c *cluster) openSites(v *Cluster) *sites {
	if len(v.Routes) == 0 {
		return nil
	}
	names, err := newTopicNames(v.Routes)
	if err != nil {
		panic(err) // Cluster.complete has checked the routes
	}
	ctx, stop := context.WithCancel(c.proxy.ctx)
	s := &sites{names: names, stop: stop, described: describeRoutes(v.Routes)}
	s.add(c)
	for i := range v.Routes {
		other := &cluster{
			proxy: c.proxy, name: c.name, meters: c.meters, bootstrap: c.bootstrap,
			log:      c.log.With("route", 1+i),
			topology: newTopology(), metadata: newMetadataCache(),
		}
		other.cfg.Store(v.Routes[i].upstream(v))
		s.add(other)
	}
	for _, site := range s.all {
		c.proxy.wg.Go(func() { site.visitRegularly(ctx, c) })
	}
	return s
}

func (s *sites) add(c *cluster) {
	s.all = append(s.all, &site{
		index: len(s.all), names: s.names, cluster: c,
		wake: make(chan struct{}, 1), visited: make(chan struct{}),
	})
}

// topicSites returns the clusters in which the topics live, or nil if that is only one.
func (c *cluster) topicSites() *sites {
	c.mu.Lock() // openCluster holds it until the sites are known
	defer c.mu.Unlock()
	return c.sites
}

// upstreams returns the clusters in which the topics live, the home first.
func (c *cluster) upstreams() []*cluster {
	s := c.topicSites()
	if s == nil {
		return []*cluster{c}
	}
	var all []*cluster
	for _, site := range s.all {
		all = append(all, site.cluster)
	}
	return all
}

// reconfigureSites replaces the routes of a cluster. If clients have to look for their topics in
// other clusters, it ends their connections.
func (c *cluster) reconfigureSites(old, v *Cluster) {
	before := c.topicSites()
	if slices.EqualFunc(old.Routes, v.Routes, func(a, b Route) bool { return a.leadsTo(&b) }) {
		for i := range v.Routes {
			before.all[1+i].cluster.cfg.Store(v.Routes[i].upstream(v)) // with new certificates
			before.all[1+i].reportFailure()
		}
		return
	}
	c.mu.Lock()
	c.sites = c.openSites(v)
	c.mu.Unlock()
	if before != nil {
		before.stop()
	}
	c.endClients()
}

// visitRegularly finds out whether the cluster is reachable, until ctx ends. home is the virtual
// cluster.
func (s *site) visitRegularly(ctx context.Context, home *cluster) {
	for first := true; ctx.Err() == nil; first = false {
		fewerVersions, err := s.visit(ctx)
		if ctx.Err() != nil {
			return
		}
		if wasDown := s.down.Swap(err != nil); err != nil && !wasDown {
			s.cluster.log.Warn("a cluster is unavailable, and so are its topics",
				"upstream", s.cluster.config().Upstream[0], "error", err.Error())
		} else if err == nil && wasDown {
			s.cluster.log.Info("a cluster is available again", "upstream", s.cluster.config().Upstream[0])
		}
		if fewerVersions && !first {
			home.endClients() // they use versions that this cluster does not support
		}
		if first {
			close(s.visited)
		}
		pause := retryPause
		if err == nil {
			_ = steady.Sleep(ctx, retryPause) // many requests may fail at the same time
			pause = visitPause - retryPause
		}
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-time.After(pause):
		}
	}
}

// reportFailure makes the next visit due.
func (s *site) reportFailure() {
	signal(s.wake)
}

// visit asks the cluster for its versions and brokers. It reports whether the cluster supports
// fewer versions than at the latest visit, or than clients could assume before the first one.
func (s *site) visit(ctx context.Context) (fewerVersions bool, err error) {
	ctx, cancel := handshake.WithTimeout(ctx, s.cluster.proxy.cfg.DialTimeout)
	defer cancel()
	generation := s.cluster.generation.Load()
	upstream, err := s.cluster.dialBroker(ctx, -1)
	if err != nil {
		return false, err
	}
	defer upstream.Close()
	defer context.AfterFunc(ctx, func() { upstream.Close() })()
	versions, err := s.cluster.proxy.askVersions(upstream)
	if err != nil {
		return false, err
	}
	q := kmsg.NewPtrMetadataRequest()
	q.Version = leastMetadataVersion
	q.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := upstream.roundTrip(q)
	if err != nil {
		return false, err
	}
	metadata := resp.(*kmsg.MetadataResponse)
	for _, b := range metadata.Brokers {
		if b.NodeID >= siteBrokers {
			return false, fmt.Errorf("broker %d: with routes, broker ids must be below %d",
				b.NodeID, siteBrokers)
		}
		_, err := s.cluster.learnBroker(generation, b.NodeID, address{b.Host, b.Port})
		if errors.Is(err, errClosing) {
			return false, err
		}
		if err != nil { // the other brokers can still be used
			s.cluster.warnLimited(fmt.Sprint("offer ", b.NodeID), "upstream broker cannot be used",
				"broker", b.NodeID, "error", err.Error())
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	fewerVersions = s.versions == nil
	for key, before := range s.versions {
		fewerVersions = fewerVersions || versions[key].MaxVersion < before.MaxVersion
	}
	s.versions = versions
	s.brokers = metadata.Brokers
	s.id = metadata.ClusterID
	return fewerVersions, nil
}

// askVersions asks a broker for the API versions that it supports.
func (p *Proxy) askVersions(upstream *upstreamConn) (map[int16]kmsg.ApiVersionsResponseApiKey, error) {
	versions, err := p.greet(upstream)
	if err == nil && versions.ErrorCode == int16(protocol.UnsupportedVersion) { // before Kafka 2.4
		var resp kmsg.Response
		if resp, err = upstream.roundTrip(kmsg.NewPtrApiVersionsRequest()); err == nil {
			versions = resp.(*kmsg.ApiVersionsResponse)
		}
	}
	if err != nil {
		return nil, err
	}
	all := map[int16]kmsg.ApiVersionsResponseApiKey{}
	for _, k := range versions.ApiKeys {
		all[k.ApiKey] = k
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("ApiVersions: %w", protocol.Code(versions.ErrorCode))
	}
	return all, nil
}

// latestBrokers returns the brokers at the latest visit.
func (s *site) latestBrokers() []kmsg.MetadataResponseBroker {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.brokers)
}

// limitVersions removes API keys and versions that the cluster has to answer but does not support.
// It changes nothing while the cluster was never reached.
func (s *site) limitVersions(r *kmsg.ApiVersionsResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.versions == nil {
		return
	}
	kept := r.ApiKeys[:0]
	for _, k := range r.ApiKeys {
		if apis.Lookup(k.ApiKey).AnsweredElsewhere() {
			there, ok := s.versions[k.ApiKey]
			k.MinVersion = max(k.MinVersion, there.MinVersion)
			k.MaxVersion = min(k.MaxVersion, there.MaxVersion)
			if !ok || k.MinVersion > k.MaxVersion {
				continue
			}
		}
		kept = append(kept, k)
	}
	r.ApiKeys = kept
}
