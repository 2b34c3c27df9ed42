package membership

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"weir/internal/net/resolve"
)

// Member is a process of the cluster that Serf knows.
type Member struct {
	Node        int32
	Incarnation string // identifies the process
	Address     string // host:port for streams
	Listener    string // the kind of the listener at Address
	Rack        string
	Version     string
	Status      Status
}

// Status is Serf's status of a member.
type Status string

// Values of Status.
const (
	Alive   Status = "alive"
	Leaving Status = "leaving"
	Left    Status = "left"
	Failed  Status = "failed"
)

// Config configures Start.
type Config struct {
	Self    Member // this process; Status is ignored
	Cluster string // the id of the cluster; members of other clusters are refused
	Key     []byte // encrypts gossip if it is not empty
	Streams Streams
	// Links carries packets to members that have no sockets, if it is not nil.
	Links Streams
	// Sockets on the port of the streams, closed by Close; without any, only streams are used.
	Packets []net.PacketConn
	IP      net.IP // IP and Port are where other members send packets and open streams
	Port    int
	// Seeds returns addresses of possible members. They are contacted until another member is
	// found, and afterwards from time to time if no live member has the address.
	Seeds func() []string
	// Voters returns the nodes that act on failures, and so get news first. It may be nil.
	Voters   func() []int32
	Resolver *net.Resolver // resolves host names of seeds; nil means the system's resolver
	// Called when a member stops responding; calls are in order and not concurrent.
	Failed func(Member)
	Joined func(Member) // called like Failed when a member appears or returns; may be nil
	Logger *slog.Logger
	// RoundTrip measures the round trip to an address for streams. If it is nil, no member counts as distant.
	RoundTrip func(ctx context.Context, address string) (time.Duration, error)
	// MayBeCopy reports whether a member may not stand for its node. It must not block, and may be nil.
	MayBeCopy func(Member) bool

	interval time.Duration // replaces probeInterval in tests
}

func (c *Config) wantsLinks() bool { return c.Links != nil && len(c.Packets) == 0 }

// Streams opens and accepts streams for gossip.
type Streams interface {
	Dial(address string, timeout time.Duration) (net.Conn, error)
	Streams() <-chan net.Conn
}

// Membership is this process's view of the members. Its methods are safe for concurrent use.
type Membership struct {
	cfg    Config
	serf   *serf.Serf
	net    *transport
	cancel context.CancelFunc
	tasks  sync.WaitGroup
	news   chan string    // see announce
	dns    *resolve.Cache // only for resolveSeeds

	mu    sync.RWMutex
	alive map[int32][]Member // the processes that claim each id, the newest first; slices are never changed
	// names has the addresses for streams of seeds and members by the IP address and port that Serf
	// uses. Certificates are for host names.
	names map[string]string
}

// Parameters of failure detection. A dead host is detected in 1.0 to 1.4 s, and a process that
// pauses for 0.3 s is not reported as failed.
const (
	probeInterval = 250 * time.Millisecond
	probeTimeout  = 100 * time.Millisecond
	suspicionMult = 3
	streamTimeout = 2 * time.Second // for anything but a probe
)

// Intervals for contacting seeds: until another member is found, and afterwards.
const (
	joinSoon  = 100 * time.Millisecond
	joinLater = 10 * time.Second
)

// Start starts membership. It does not wait for other members.
func Start(c Config) (*Membership, error) {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	m := &Membership{cfg: c, alive: map[int32][]Member{}, news: make(chan string, 16)}
	m.net = newTransport(&m.cfg, m.nameOf)
	conf := serf.DefaultConfig()
	conf.Init()
	conf.NodeName = memberName(c.Self)
	conf.Tags = map[string]string{
		tagNode:        strconv.Itoa(int(c.Self.Node)),
		tagIncarnation: c.Self.Incarnation,
		tagCluster:     c.Cluster,
		tagAddress:     c.Self.Address,
		tagListener:    c.Self.Listener,
		tagRack:        c.Self.Rack,
		tagVersion:     c.Self.Version,
	}
	if c.wantsLinks() {
		conf.Tags[tagLinks] = "1"
	}
	conf.EnableNameConflictResolution = false
	conf.LeavePropagateDelay = probeTimeout
	conf.BroadcastTimeout = probeInterval
	conf.DisableCoordinates = true
	conf.ValidateNodeNames = false
	conf.ReconnectInterval = joinLater
	conf.ReconnectTimeout = 24 * time.Hour
	conf.ReconnectTimeoutOverride = replacedMembers{m}
	conf.TombstoneTimeout = time.Hour
	conf.Merge = mergeGuard{c.Cluster}
	events := make(chan serf.Event, 1024)
	conf.EventCh = events
	lines := log.New(logWriter{m}, "", 0)
	conf.Logger = lines
	conf.LogOutput = nil

	ml := memberlist.DefaultLANConfig()
	ml.Transport = m.net
	ml.Logger = lines
	ml.LogOutput = nil
	ml.BindAddr = c.IP.String()
	ml.BindPort = c.Port
	ml.AdvertiseAddr = c.IP.String()
	ml.AdvertisePort = c.Port
	ml.ProbeInterval = cmp.Or(c.interval, probeInterval)
	ml.ProbeTimeout = probeTimeout
	ml.GossipInterval = ml.ProbeInterval // see news.go
	ml.RetransmitMult = retransmitMult
	ml.EnableCompression = false // it allocates 64 KiB for each probe; receivers accept both forms
	ml.SuspicionMult = suspicionMult
	ml.TCPTimeout, ml.DeadNodeReclaimTime = streamTimeout, 100*time.Millisecond
	if len(c.Key) > 0 {
		key := sha256.Sum256(append([]byte("gossip"), c.Key...))
		ml.SecretKey = key[:]
	}
	conf.MemberlistConfig = ml
	s, err := serf.Create(conf)
	if err != nil {
		m.net.Shutdown()
		return nil, fmt.Errorf("membership: %w", err)
	}
	m.serf = s
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.tasks.Go(func() { m.watchEvents(ctx, events) })
	m.tasks.Go(func() { m.joinSeeds(ctx) })
	m.tasks.Go(func() { m.spreadNews(ctx) })
	return m, nil
}

// memberName returns the name of a process in Serf. A restarted process is a new member, as the
// previous one may still be suspected.
func memberName(m Member) string { return strconv.Itoa(int(m.Node)) + "#" + m.Incarnation }

// packetAddress returns the IP address and port by which Serf knows a member.
func packetAddress(s serf.Member) string {
	return net.JoinHostPort(s.Addr.String(), strconv.Itoa(int(s.Port)))
}

// Names of Serf tags. All tags together are limited to 512 bytes.
const (
	tagNode        = "id"
	tagIncarnation = "inc"
	tagCluster     = "cluster"
	tagAddress     = "addr"
	tagListener    = "lis"
	tagRack        = "rack"
	tagVersion     = "ver"
	tagLinks       = "link" // set if the member gets its packets on links
)

func memberOf(s serf.Member) (Member, bool) {
	id, err := strconv.ParseInt(s.Tags[tagNode], 10, 32)
	m := Member{Node: int32(id),
		Incarnation: s.Tags[tagIncarnation],
		Address:     s.Tags[tagAddress],
		Listener:    s.Tags[tagListener],
		Rack:        s.Tags[tagRack],
		Version:     s.Tags[tagVersion],
		Status:      Status(s.Status.String())}
	return m, err == nil
}

// watchEvents handles Serf's events. It must not block on other nodes, because Serf holds a lock
// meanwhile.
func (m *Membership) watchEvents(ctx context.Context, events <-chan serf.Event) {
	for {
		select {
		case <-ctx.Done():
			return
		case event := <-events:
			if memberEvent, ok := event.(serf.MemberEvent); ok {
				m.handleEvent(memberEvent)
			}
		}
	}
}

func (m *Membership) handleEvent(e serf.MemberEvent) {
	for _, sm := range e.Members {
		member, ok := memberOf(sm)
		if !ok || sm.Tags[tagCluster] != m.cfg.Cluster {
			continue
		}
		m.mu.Lock()
		others := slices.DeleteFunc(slices.Clone(m.alive[member.Node]), func(o Member) bool {
			return o.Incarnation == member.Incarnation
		})
		switch e.Type {
		case serf.EventMemberJoin, serf.EventMemberUpdate:
			m.alive[member.Node] = append([]Member{member}, others...)
			m.setName(packetAddress(sm), member.Address)
		case serf.EventMemberFailed, serf.EventMemberLeave, serf.EventMemberReap:
			if m.alive[member.Node] = others; len(others) == 0 {
				delete(m.alive, member.Node)
			}
		}
		m.mu.Unlock()
		if sm.Name != memberName(m.cfg.Self) {
			m.net.updateLink(e.Type, packetAddress(sm), sm)
		}
		m.cfg.Logger.Debug("membership", "event", e.Type.String(), "node", member.Node, "address",
			member.Address)
		switch {
		case e.Type == serf.EventMemberFailed:
			member.Status = Failed
			m.cfg.Failed(member)
		case e.Type == serf.EventMemberJoin && m.cfg.Joined != nil:
			m.cfg.Joined(member)
		}
	}
}

// joinSeeds contacts seeds until another member is known, and from time to time afterwards. Serf
// itself joins only once, and the parts of a divided cluster have to find each other again.
func (m *Membership) joinSeeds(ctx context.Context) {
	wait := joinSoon
	aliases := map[string]bool{}
	for {
		m.joinMissing(ctx, aliases)
		if m.hasOthers() {
			wait = joinLater
		} else {
			wait = min(2*wait, joinLater/2)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// joinMissing contacts the seeds at which no live member is known. If every node contacted all
// others, the cost would be quadratic. aliases collects the seeds that have responded although no
// member has their address, such as another listener of a node; they matter only to a lone member.
func (m *Membership) joinMissing(ctx context.Context, aliases map[string]bool) {
	live := map[string]bool{}
	for _, s := range m.others() {
		live[s.Tags[tagAddress]], live[packetAddress(s)] = true, true
	}
	if len(live) == 0 {
		clear(aliases)
	}
	isCovered := func(seed string) bool { return live[seed] || aliases[seed] }
	seeds := slices.DeleteFunc(slices.Clone(m.cfg.Seeds()), isCovered) // saves their lookups
	if seeds = slices.DeleteFunc(m.resolveSeeds(ctx, seeds), isCovered); len(seeds) == 0 {
		return
	}
	n, err := m.serf.Join(seeds, true)
	if n == 0 {
		m.cfg.Logger.Debug("membership: no seed node has responded yet", "seeds", seeds, "error", err)
		return
	}
	m.announce("")
	if n == len(seeds) {
		for _, seed := range seeds {
			aliases[seed] = true
		}
	}
	for _, s := range m.serf.Members() {
		delete(aliases, packetAddress(s))
	}
}

// resolveSeeds converts seeds to IP addresses. The library would otherwise use its own DNS client.
// Lookups end with ctx.
func (m *Membership) resolveSeeds(ctx context.Context, seeds []string) []string {
	if m.dns == nil {
		m.dns = resolve.New(ctx, m.cfg.Resolver.LookupIPAddr, slog.New(slog.DiscardHandler)) // the node logs the names
	}
	for _, seed := range seeds {
		m.dns.IsKnown(seed) // starts the first lookups together
	}
	var out []string
	for _, seed := range seeds {
		host, port, err := net.SplitHostPort(seed)
		if err != nil {
			continue
		}
		ips, err := m.dns.Lookup(ctx, host)
		if err != nil || len(ips) == 0 {
			continue
		}
		ip := ips[0]
		if i := slices.IndexFunc(ips, func(a net.IPAddr) bool {
			return a.IP.To4() != nil
		}); i >= 0 {
			ip = ips[i]
		}
		if port == strconv.Itoa(m.cfg.Port) && ip.IP.Equal(m.cfg.IP) {
			continue
		}
		if s := net.JoinHostPort(ip.String(), port); !slices.Contains(out, s) {
			out = append(out, s)
			m.mu.Lock()
			m.setName(s, seed)
			m.mu.Unlock()
		}
	}
	return out
}

// maxNames bounds the remembered names. Beyond it they are forgotten, and learned again.
const maxNames = 4096

// setName remembers the address for streams of a member or a seed. The lock is held.
func (m *Membership) setName(ip, address string) {
	if m.names == nil || len(m.names) >= maxNames {
		m.names = map[string]string{}
	}
	m.names[ip] = address
}

// nameOf returns the address for streams of the member or the seed with an IP address and port.
func (m *Membership) nameOf(ip string) string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return cmp.Or(m.names[ip], ip)
}

func (m *Membership) hasOthers() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.alive) > 1
}

// current returns the newest live process of a node that is not a copy.
func (m *Membership) current(node int32) (Member, bool) {
	m.mu.RLock()
	all := m.alive[node]
	m.mu.RUnlock()
	for _, member := range all {
		if m.cfg.MayBeCopy == nil || !m.cfg.MayBeCopy(member) {
			return member, true
		}
	}
	return Member{}, false
}

// Address returns the address for streams of a live node.
func (m *Membership) Address(node int32) (string, bool) {
	member, ok := m.current(node)
	return member.Address, ok && member.Address != ""
}

// Alive reports whether a process of a node responds.
func (m *Membership) Alive(node int32, incarnation string) bool {
	member, ok := m.current(node)
	return ok && member.Incarnation == incarnation
}

// Members returns all members that Serf knows, ordered by node.
func (m *Membership) Members() []Member {
	var out []Member
	for _, s := range m.serf.Members() {
		if member, ok := memberOf(s); ok {
			out = append(out, member)
		}
	}
	slices.SortStableFunc(out, func(a, b Member) int { return int(a.Node) - int(b.Node) })
	return out
}

// Close tells the other members that this one leaves, and stops.
func (m *Membership) Close() error {
	m.cancel()
	m.tasks.Wait()
	err := m.leave()
	shutdownErr := m.serf.Shutdown()
	if err == nil {
		err = shutdownErr
	}
	return err
}

// replacedMembers implements serf.ReconnectTimeoutOverrider.
type replacedMembers struct{ m *Membership }

// ReconnectTimeout makes Serf forget a failed process once another one runs as its node.
func (r replacedMembers) ReconnectTimeout(s *serf.Member, timeout time.Duration) time.Duration {
	old, _ := memberOf(*s)
	if now, ok := r.m.current(old.Node); ok && now.Incarnation != old.Incarnation && old.Status == Failed {
		return 0
	}
	return timeout
}

// mergeGuard implements serf.MergeDelegate. It refuses members of other clusters.
type mergeGuard struct{ cluster string }

// NotifyMerge returns an error if any of the members belongs to another cluster.
func (d mergeGuard) NotifyMerge(members []*serf.Member) error {
	for _, s := range members {
		if other := s.Tags[tagCluster]; other != d.cluster {
			return fmt.Errorf("%w: member %s belongs to cluster %s, not %s", errForeign, s.Name,
				other, d.cluster)
		}
	}
	return nil
}

var errForeign = errors.New("another cluster")

// logWriter receives the log of the libraries and passes it on at debug level. Invalid data from
// outside has been refused before.
type logWriter struct{ m *Membership }

// Write implements io.Writer. Each call passes one line.
func (w logWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if name, isNews := concernedMember(text); isNews {
		w.m.announce(name)
	}
	w.m.cfg.Logger.Debug("membership: " + text)
	return len(line), nil
}

var _ io.Writer = logWriter{}
