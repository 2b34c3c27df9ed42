package server

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/config"
)

// connLimits has the limits on connections. They are read again when a setting changes.
type connLimits struct {
	total     int
	rate      int // new connections a second
	perIP     int
	overrides map[string]int // perIP of single addresses
	listeners map[string]listenerLimits
}

type listenerLimits struct{ max, rate int }

// connLimitsOf reads the limits for the listeners with these names.
//
// Differs from Kafka: max.connections.per.ip.overrides takes addresses and localhost. Other host
// names are ignored, because connections would have to wait while they are resolved.
func connLimitsOf(l *config.Layers, listeners []string) *connLimits {
	m := &connLimits{
		total:     l.Int("max.connections"),
		rate:      l.Int("max.connection.creation.rate"),
		perIP:     l.Int("max.connections.per.ip"),
		overrides: map[string]int{},
		listeners: map[string]listenerLimits{},
	}
	for _, item := range config.SplitList(l.String("max.connections.per.ip.overrides")) {
		colon := strings.LastIndexByte(item, ':')
		n, err := strconv.Atoi(strings.TrimSpace(item[colon+1:]))
		if colon < 0 || err != nil {
			continue // package config has checked the value
		}
		host := strings.Trim(item[:colon], "[] ")
		if host == "localhost" {
			m.overrides["127.0.0.1"] = n
			m.overrides["::1"] = n
		} else if ip, err := netip.ParseAddr(host); err == nil {
			m.overrides[ip.Unmap().String()] = n
		}
	}
	for _, name := range listeners {
		m.listeners[name] = listenerLimits{
			max:  l.ListenerInt(name, "max.connections"),
			rate: l.ListenerInt(name, "max.connection.creation.rate"),
		}
	}
	return m
}

// errTooMany refuses a connection from an address that already has the maximum number of
// connections.
var errTooMany = errors.New("too many connections from this address (max.connections.per.ip)")

// connQuotas counts connections and applies the limits on them, as Kafka's ConnectionQuotas does. A
// connection beyond max.connections or the creation rate waits, and its listener with it. A
// connection beyond max.connections.per.ip is closed.
type connQuotas struct {
	// The protected listeners, to which the limits for all listeners do not apply. These are the
	// controller listeners, and the inter-broker listener if clients have another one.
	protected    map[string]bool
	burst        time.Duration // after a pause, the connections of this long may come at once
	longestDelay time.Duration // the longest wait for the rate
	now          func() time.Time

	mu        sync.Mutex
	limits    *connLimits
	total     int
	listeners map[string]int
	accepted  map[string]int64 // since the start, by listener
	ips       map[string]int
	rate      tokenBucket
	rates     map[string]*tokenBucket // by listener
	waiting   bool
	changed   chan struct{} // closed when waiting connections have to check again
}

// newConnQuotas returns the quotas for the server's listeners, and the names of these listeners.
// Until the first image is applied, the limits are those from the broker's start.
func newConnQuotas(c Config) (q *connQuotas, names []string) {
	forClients := map[string]bool{}
	interBroker := ""
	protected := map[string]bool{}
	for _, l := range c.Listeners {
		e := &l.Endpoint
		if !slices.Contains(names, e.Name) {
			names = append(names, e.Name)
		}
		if e.Controller {
			protected[e.Name] = true
		} else {
			forClients[e.Name] = true
		}
		if e.InterBroker {
			interBroker = e.Name
		}
	}
	if interBroker != "" && len(forClients) > 1 {
		protected[interBroker] = true
	}
	window, windows := quotaWindows(c.Settings)
	return &connQuotas{
		protected:    protected,
		burst:        max(1, time.Duration(windows-1)) * window,
		longestDelay: window,
		now:          c.Now,
		limits:       connLimitsOf(&config.Layers{Static: c.Settings}, names),
		listeners:    map[string]int{},
		accepted:     map[string]int64{},
		ips:          map[string]int{},
		rates:        map[string]*tokenBucket{},
		changed:      make(chan struct{}),
	}, names
}

// addConnection counts a new connection. It waits for the creation rate and for a free slot. It
// fails when ctx is done or the address has too many connections.
func (q *connQuotas) addConnection(ctx context.Context, listener, ip string) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	until := q.now().Add(q.delayForRate(listener))
	for {
		left := until.Sub(q.now())
		if left <= 0 && q.hasFreeSlot(listener) {
			break
		}
		if err := q.waitForChange(ctx, left); err != nil {
			return err
		}
	}
	most, ok := q.limits.overrides[ip]
	if !ok {
		most = q.limits.perIP
	}
	if q.ips[ip] >= most {
		return errTooMany
	}
	q.total++
	q.listeners[listener]++
	q.accepted[listener]++
	q.ips[ip]++
	return nil
}

// waitForChange releases q.mu, and returns with the lock held when something has changed or d has
// passed. If d is 0 or less, there is no time limit.
func (q *connQuotas) waitForChange(ctx context.Context, d time.Duration) error {
	q.waiting = true
	changed := q.changed
	q.mu.Unlock()
	defer q.mu.Lock()
	var over <-chan time.Time
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		over = t.C
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-changed:
	case <-over:
	}
	return nil
}

// removeConnection counts a connection that has ended.
func (q *connQuotas) removeConnection(listener, ip string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.total--
	q.listeners[listener]--
	q.ips[ip]--
	if q.ips[ip] == 0 {
		delete(q.ips, ip)
	}
	q.wakeWaiting()
}

// isConfigured reports whether max.connections is set, for the broker or for a listener.
func (q *connQuotas) isConfigured(listener string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	own, ok := q.limits.listeners[listener]
	return q.limits.total < math.MaxInt32 || ok && own.max < math.MaxInt32
}

// setLimits applies other limits.
func (q *connQuotas) setLimits(l *connLimits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limits = l
	q.wakeWaiting()
}

func (q *connQuotas) wakeWaiting() {
	if q.waiting {
		q.waiting = false
		close(q.changed)
		q.changed = make(chan struct{})
	}
}

// excess returns how many connections exceed max.connections. There are some after the limit was
// lowered, or when protected listeners took slots.
func (q *connQuotas) excess() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.total - q.limits.total
}

func (q *connQuotas) hasFreeSlot(listener string) bool {
	if m, ok := q.limits.listeners[listener]; ok && q.listeners[listener] >= m.max {
		return false
	}
	return q.protected[listener] || q.total < q.limits.total
}

// delayForRate counts a connection towards the creation rates, and returns how long the connection
// has to wait.
func (q *connQuotas) delayForRate(listener string) time.Duration {
	now := q.now()
	wait := time.Duration(0)
	if !q.protected[listener] {
		wait = q.rate.takeToken(q.limits.rate, q.burst, now)
	}
	if m, ok := q.limits.listeners[listener]; ok {
		b := q.rates[listener]
		if b == nil {
			b = new(tokenBucket)
			q.rates[listener] = b
		}
		wait = max(wait, b.takeToken(m.rate, q.burst, now))
	}
	return min(wait, q.longestDelay)
}

// tokenBucket is a token bucket. It gains rate tokens a second, up to those of burst, and each
// connection takes one.
type tokenBucket struct {
	tokens    float64
	updatedAt time.Time // zero: full
}

func (b *tokenBucket) takeToken(rate int, burst time.Duration, now time.Time) time.Duration {
	if rate == math.MaxInt32 {
		*b = tokenBucket{}
		return 0
	}
	most := float64(rate) * burst.Seconds()
	if b.updatedAt.IsZero() {
		b.tokens = most
	} else {
		b.tokens = min(most, b.tokens+float64(rate)*now.Sub(b.updatedAt).Seconds())
	}
	b.updatedAt = now
	b.tokens = max(b.tokens-1, -float64(rate)-1)
	switch {
	case b.tokens >= 0:
		return 0
	case rate == 0:
		return math.MaxInt64
	}
	return time.Duration(-b.tokens / float64(rate) * float64(time.Second))
}
