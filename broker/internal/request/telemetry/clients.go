package telemetry

import (
	"container/list"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// Limits on the metrics of all clients together. To make room for a new client, the broker forgets
// the client with the oldest push.
const (
	maxClients = 16384 // as in Kafka
	maxBytes   = 64 << 20
)

// minKeepMs is the minimum time for which the broker remembers a client after its last request.
const minKeepMs = 60_000

// Config configures Clients.
type Config struct {
	MaxBytes int // telemetry.max.bytes limits a push, both compressed and decompressed
	Now      func() time.Time
	NewID    func() protocol.UUID
	Log      *slog.Logger
}

// Clients has the clients that push metrics to this broker. It is safe for concurrent use.
type Clients struct {
	cfg      Config
	wanted   atomic.Bool // there are subscriptions
	decoding sync.Mutex  // held to decode metrics, which takes many times their size in memory

	mu            sync.Mutex
	subscriptions []*subscription
	version       int // of the subscriptions
	clients       map[protocol.UUID]*list.Element
	conns         map[any]protocol.UUID // the client that last used a connection
	order         *list.List            // of *client, from the oldest push to the newest
	bytes         int                   // of the metrics of all clients
	maxClients    int
	maxBytes      int
}

// client is a client that has asked for its subscriptions.
type client struct {
	id      protocol.UUID
	info    ClientInfo
	conn    any // its last connection
	plan    Plan
	version int // of the subscriptions in plan

	lastMs, subscribedMs, pushedMs int64 // its last request, subscriptions and push
	lastCode                       protocol.Code
	terminating                    bool
	metrics                        *Metrics
}

// New returns Clients without subscriptions.
func New(c Config) *Clients {
	return &Clients{
		cfg:        c,
		clients:    map[protocol.UUID]*list.Element{},
		conns:      map[any]protocol.UUID{},
		order:      list.New(),
		maxClients: maxClients,
		maxBytes:   maxBytes,
	}
}

// Wanted reports whether there are subscriptions. If there are none, clients do not need the
// telemetry APIs.
func (c *Clients) Wanted() bool { return c != nil && c.wanted.Load() }

// MaxBytes returns the limit for one push, in bytes.
func (c *Clients) MaxBytes() int { return c.cfg.MaxBytes }

// Apply reads the subscriptions of a new metadata image. It is a raft.Subscriber.
func (c *Clients) Apply(_, img *controller.Image, d *controller.Delta) {
	changed := false
	for _, r := range d.Configs {
		changed = changed || r.Type == controller.ClientMetricsConfig
	}
	if !changed {
		return
	}
	var all []*subscription
	for r, set := range img.Configs() {
		if r.Type == controller.ClientMetricsConfig {
			all = append(all, newSubscription(set))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subscriptions = all
	c.version++
	c.wanted.Store(len(all) > 0)
}

// findOrAdd returns a client, and adds it if it is new. The caller holds the lock.
func (c *Clients) findOrAdd(id protocol.UUID, conn any, who *ClientInfo) *client {
	now := c.cfg.Now().UnixMilli()
	for e := c.order.Front(); e != nil; e = c.order.Front() {
		if x := e.Value.(*client); now-x.lastMs <= max(minKeepMs, 3*x.plan.IntervalMs) {
			break
		}
		c.removeClient(e)
	}
	e := c.clients[id]
	if e == nil {
		if len(c.clients) >= c.maxClients {
			c.removeClient(c.order.Front())
		}
		e = c.order.PushBack(&client{id: id, info: *who, version: -1})
		c.clients[id] = e
	}
	x := e.Value.(*client)
	if x.version != c.version { // as in Kafka, the client may then ask and push at once
		next := newPlan(c.subscriptions, id, &x.info)
		metrics := x.metrics.withPrefixes(next.Metrics)
		c.bytes += metrics.size() - x.metrics.size()
		*x = client{
			id:      id,
			info:    x.info,
			conn:    x.conn,
			metrics: metrics,
			version: c.version,
			plan:    next,
		}
	}
	x.lastMs = now
	if x.conn != conn {
		c.unlinkConn(x)
		x.conn = conn
		c.conns[conn] = id
	}
	c.order.MoveToBack(e)
	return x
}

func (c *Clients) removeClient(e *list.Element) {
	x := c.order.Remove(e).(*client)
	delete(c.clients, x.id)
	c.bytes -= x.metrics.size()
	c.unlinkConn(x)
}

// unlinkConn removes the link between a client and its connection.
func (c *Clients) unlinkConn(x *client) {
	if c.conns[x.conn] == x.id {
		delete(c.conns, x.conn)
	}
}

// Subscribe returns the id of a client and the metrics that it has to push. A client without an id
// sends the zero id, and gets a new id.
func (c *Clients) Subscribe(
	conn any, id protocol.UUID, who *ClientInfo,
) (protocol.UUID, Plan, protocol.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if id == (protocol.UUID{}) {
		id = c.cfg.NewID()
	}
	x := c.findOrAdd(id, conn, who)
	now := c.cfg.Now().UnixMilli()
	if now-max(x.subscribedMs, x.pushedMs) >= x.plan.IntervalMs {
		x.subscribedMs = now
	} else if x.lastCode != protocol.UnknownSubscriptionID &&
		x.lastCode != protocol.UnsupportedCompressionType {
		return id, Plan{}, protocol.ThrottlingQuotaExceeded
	}
	x.lastCode = protocol.None
	return id, x.plan, protocol.None
}

// Push is a PushTelemetry request.
type Push struct {
	ID           protocol.UUID
	Subscription int32
	Terminating  bool // this is the last push, because the client shuts down
	Codec        record.Codec
	Metrics      []byte // OTLP's MetricsData
}

// Push stores the metrics of a client.
func (c *Clients) Push(conn any, p *Push, who *ClientInfo) protocol.Code {
	if p.ID == (protocol.UUID{}) || p.ID == (protocol.UUID{15: 1}) { // Kafka reserves both
		return protocol.InvalidRequest
	}
	c.mu.Lock()
	x := c.findOrAdd(p.ID, conn, who)
	code := c.checkPush(x, p)
	x.lastCode = code
	x.terminating = p.Terminating
	c.mu.Unlock()
	if code != protocol.None || len(p.Metrics) == 0 {
		return code
	}
	m, err := c.decodePush(p)
	if err != nil {
		c.cfg.Log.Debug("cannot decode a client's metrics", "client", p.ID.String(),
			"error", err.Error())
		code = protocol.InvalidRecord
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	x.lastCode = code
	if e := c.clients[p.ID]; err == nil && e != nil && e.Value == x {
		c.storeMetrics(x, m)
	}
	return code
}

// checkPush returns an error if the client may not push now. The caller holds the lock.
func (c *Clients) checkPush(x *client, p *Push) protocol.Code {
	now := c.cfg.Now().UnixMilli()
	inTime := x.subscribedMs > x.pushedMs || now-x.pushedMs >= x.plan.IntervalMs
	switch {
	case x.terminating:
		return protocol.InvalidRequest
	case !inTime && !p.Terminating:
		return protocol.ThrottlingQuotaExceeded
	}
	if inTime {
		x.pushedMs = now
	}
	switch {
	case p.Subscription != x.plan.ID:
		return protocol.UnknownSubscriptionID
	case !p.Codec.Valid():
		return protocol.UnsupportedCompressionType
	case len(p.Metrics) > c.cfg.MaxBytes:
		return protocol.TelemetryTooLarge
	}
	return protocol.None
}

// decodePush decodes the metrics of a push. It decodes one push at a time to limit memory.
func (c *Clients) decodePush(p *Push) (*Metrics, error) {
	c.decoding.Lock()
	defer c.decoding.Unlock()
	plain, err := p.Codec.Decompress(nil, p.Metrics, c.cfg.MaxBytes)
	if err != nil {
		return nil, err
	}
	return parseMetrics(plain)
}

// storeMetrics replaces the stored metrics of a client. The caller holds the lock.
func (c *Clients) storeMetrics(x *client, m *Metrics) {
	m.addEarlierSums(x.metrics)
	c.bytes += m.size() - x.metrics.size()
	x.metrics = m
	for c.bytes > c.maxBytes {
		c.removeClient(c.order.Front())
	}
}

// Disconnected handles the end of a connection. It removes the client that used it.
func (c *Clients) Disconnected(conn any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if id, ok := c.conns[conn]; ok {
		c.removeClient(c.clients[id])
	}
}

// Latest calls f with the latest metrics of each client. f may keep the metrics, but must not
// change them.
func (c *Clients) Latest(f func(id protocol.UUID, who ClientInfo, m *Metrics)) {
	type entry struct {
		id  protocol.UUID
		who ClientInfo
		m   *Metrics
	}
	c.mu.Lock()
	all := make([]entry, 0, len(c.clients))
	for e := c.order.Front(); e != nil; e = e.Next() {
		if x := e.Value.(*client); x.metrics != nil {
			all = append(all, entry{x.id, x.info, x.metrics})
		}
	}
	c.mu.Unlock()
	for _, e := range all {
		f(e.id, e.who, e.m)
	}
}
