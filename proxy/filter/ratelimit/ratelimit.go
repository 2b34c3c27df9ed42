package ratelimit

import (
	"errors"
	"strings"
	"sync"
	"time"

	"weir/proxy/filter"
)

// maxClients bounds the clients that are remembered. Beyond it, clients below their limit are
// forgotten.
const maxClients = 10_000

// maxWait bounds a single delay, so that a request is late but does not time out. Clients of Kafka
// wait for 30 seconds.
const maxWait = 25 * time.Second

// Config configures the filter. A limit of 0 is disabled.
type Config struct {
	Requests float64 `yaml:"requests-per-second"`
	Bytes    float64 `yaml:"bytes-per-second"`
	// How many seconds' worth of its limit a client may use at once; 0 means 1.
	Burst float64 `yaml:"burst-seconds"`
	// The clients that are limited: all with these users and client ids. None means all.
	Users       filter.Users `yaml:"users"`
	ExceptUsers filter.Users `yaml:"except-users"`
	Clients     []string     `yaml:"clients"`
}

// Filter delays clients that exceed their limits.
type Filter struct {
	cfg     Config
	limited *filter.Clients
	now     func() time.Time

	mu      sync.Mutex
	clients map[string]*bucket
}

// bucket is the unused allowance of a client. It is negative if the client has exceeded its limit.
type bucket struct {
	requests, bytes float64
	refilledAt      time.Time
}

// New returns a filter; now defaults to time.Now.
func New(c Config, now func() time.Time) (*Filter, error) {
	if c.Requests < 0 || c.Bytes < 0 || c.Burst < 0 || c.Requests == 0 && c.Bytes == 0 {
		return nil, errors.New("set requests-per-second or bytes-per-second; neither may be negative")
	}
	limited, err := filter.NewClients(c.Users, c.ExceptUsers, c.Clients)
	if err != nil {
		return nil, err
	}
	if c.Burst == 0 {
		c.Burst = 1
	}
	if now == nil {
		now = time.Now
	}
	return &Filter{cfg: c, limited: limited, now: now, clients: map[string]*bucket{}}, nil
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	return []filter.Hook{{
		Key: filter.EveryKey,
		Before: func(x *filter.Exchange) error {
			if !f.limits(x) {
				return nil
			}
			return x.Wait(f.charge(f.account(x), 1, float64(x.Bytes)))
		},
		After: func(x *filter.Exchange) {
			if f.limits(x) {
				f.charge(f.account(x), 0, float64(x.Answered))
			}
		},
	}}
}

// limits reports whether a request counts. Until a client has authenticated, its user is not known
// yet, which is not the same as unknown. So the requests that begin a connection count only for a
// client that has proven to be one of the limited users.
func (f *Filter) limits(x *filter.Exchange) bool {
	if filter.Begins(x.Key) && f.limited.NamesUsers() {
		return x.Client.Principal != "" && f.limited.Permits(x)
	}
	return f.limited.Restricts(x)
}

// account returns what shares an allowance: a client id, or a user if the filter names users.
// Clients choose their id themselves. So unknown users share the allowance of their host.
func (f *Filter) account(x *filter.Exchange) string {
	switch {
	case !f.limited.NamesUsers():
		return x.ClientID
	case x.Client.Principal != "":
		return x.Client.Principal
	}
	host := strings.LastIndexByte(x.Client.Remote, ':') + 1
	return x.Client.Remote[:host]
}

// charge subtracts from a client's allowance, and returns how long the client has to wait.
func (f *Filter) charge(client string, requests, bytes float64) time.Duration {
	now := f.now()
	f.mu.Lock()
	defer f.mu.Unlock()
	b := f.clients[client]
	if b == nil {
		f.forgetClients(now)
		b = &bucket{requests: f.cfg.Requests * f.cfg.Burst, bytes: f.cfg.Bytes * f.cfg.Burst, refilledAt: now}
		f.clients[client] = b
	}
	f.refill(b, now)
	b.requests -= requests
	b.bytes -= bytes
	seconds := max(secondsUntilPaid(b.requests, f.cfg.Requests), secondsUntilPaid(b.bytes, f.cfg.Bytes))
	return min(time.Duration(seconds*float64(time.Second)), maxWait)
}

// refill adds the allowance for the time since the last call.
func (f *Filter) refill(b *bucket, now time.Time) {
	seconds := max(now.Sub(b.refilledAt).Seconds(), 0)
	b.refilledAt = now
	b.requests = min(b.requests+seconds*f.cfg.Requests, f.cfg.Requests*f.cfg.Burst)
	b.bytes = min(b.bytes+seconds*f.cfg.Bytes, f.cfg.Bytes*f.cfg.Burst)
}

// secondsUntilPaid returns after how many seconds an allowance is no longer negative. A rate of 0
// means that there is no limit.
func secondsUntilPaid(allowance, rate float64) float64 {
	if allowance >= 0 || rate == 0 {
		return 0
	}
	return -allowance / rate
}

// forgetClients drops the clients that are below their limits if there are too many clients. If
// that is not enough, it drops all.
func (f *Filter) forgetClients(now time.Time) {
	if len(f.clients) < maxClients {
		return
	}
	for name, b := range f.clients {
		f.refill(b, now)
		if b.requests >= 0 && b.bytes >= 0 {
			delete(f.clients, name)
		}
	}
	if len(f.clients) >= maxClients {
		clear(f.clients)
	}
}
