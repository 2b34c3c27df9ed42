package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// Config configures the filter.
type Config struct {
	Seed   uint64  `yaml:"seed"`
	Faults []Fault `yaml:"faults"`
}

// Fault is a fault to inject. Delay can be combined with one other kind of fault.
type Fault struct {
	// Kafka's names of API keys; if empty, all except ApiVersions and SASL
	Keys []string `yaml:"keys"`
	// The share of requests that are affected, above 0 and up to 1.
	Rate       float64       `yaml:"rate"`
	Delay      time.Duration `yaml:"delay"`
	Error      string        `yaml:"error"` // Kafka's name of an error code
	Disconnect bool          `yaml:"disconnect"`
	// Twice sends the request to the cluster twice, as a client does that missed the first
	// response. The client gets the second response.
	Twice bool `yaml:"twice"`
	// Slow limits the response to this many bytes per second. Later responses on the connection
	// wait for it.
	Slow int `yaml:"slow"`
	// Moved makes the broker lose its partition leaderships for this time: it refuses requests
	// to leaders, and Metadata names other replicas.
	Moved time.Duration `yaml:"moved"`
}

// countKinds counts the faults that are set, apart from the delay.
func (f *Fault) countKinds() (n int) {
	for _, set := range []bool{f.Error != "", f.Disconnect, f.Twice, f.Slow != 0, f.Moved != 0} {
		if set {
			n++
		}
	}
	return n
}

var errDisconnect = errors.New("chaos: disconnect")

// Filter injects faults.
type Filter struct {
	faults []fault

	mu    sync.Mutex
	rng   *rand.Rand
	moved map[int32]time.Time // when each broker gets its leaderships back
}

type fault struct {
	Fault
	keys []int16
	code protocol.Code
}

// New returns a filter that injects the faults of c.
func New(c Config) (*Filter, error) {
	f := &Filter{rng: rand.New(rand.NewPCG(c.Seed, 0)), moved: map[int32]time.Time{}}
	if len(c.Faults) == 0 {
		return nil, errors.New("no faults are configured")
	}
	for i, configured := range c.Faults {
		valid, err := newFault(configured)
		if err != nil {
			return nil, fmt.Errorf("fault %d: %w", i+1, err)
		}
		f.faults = append(f.faults, valid)
	}
	return f, nil
}

func newFault(c Fault) (fault, error) {
	keys, err := filter.Keys(c.Keys)
	if err != nil {
		return fault{}, err
	}
	if c.Rate <= 0 || c.Rate > 1 {
		return fault{}, fmt.Errorf("invalid rate %g: want a value above 0 and up to 1", c.Rate)
	}
	kinds := c.countKinds()
	negative := c.Delay < 0 || c.Slow < 0 || c.Moved < 0
	if kinds > 1 || kinds == 0 && c.Delay == 0 || negative {
		return fault{}, errors.New("set a delay, one of error, disconnect, twice, slow and moved, or both")
	}
	code := protocol.None
	if c.Error != "" {
		code, err = findCode(c.Error)
	}
	return fault{Fault: c, keys: keys, code: code}, err
}

// findCode returns the error code with a name.
func findCode(name string) (protocol.Code, error) {
	if c, ok := protocol.FindCode(name); ok {
		return c, nil
	}
	return 0, fmt.Errorf("unknown error code %q; use a Kafka error name such as REQUEST_TIMED_OUT", name)
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	hooks := []filter.Hook{{Key: filter.EveryKey, Before: f.injectFaults}}
	if slices.ContainsFunc(f.faults, func(x fault) bool { return x.Slow > 0 }) {
		hooks = append(hooks, filter.Hook{Key: filter.EveryKey, After: delaySlowResponse})
	}
	if slices.ContainsFunc(f.faults, func(x fault) bool { return x.Moved > 0 }) {
		hooks = append(hooks, filter.OnResponse(f.moveLeaders))
	}
	return hooks
}

const why = "This error was injected by the chaos filter."

func (f *Filter) injectFaults(x *filter.Exchange) error {
	for _, fault := range f.drawFaults(x.Key) {
		if err := x.Wait(fault.Delay); err != nil {
			return err
		}
		switch {
		case fault.Disconnect:
			return errDisconnect
		case fault.code != protocol.None:
			return filter.Refuse(fault.code, why)
		case fault.Twice:
			x.Twice = true
		case fault.Slow > 0:
			x.Set(fault.Slow) // for delaySlowResponse
		case fault.Moved > 0:
			f.mu.Lock()
			f.moved[x.Broker] = x.Received.Add(fault.Moved)
			f.mu.Unlock()
		}
	}
	api, _ := protocol.Lookup(x.Key)
	if api.Answers == protocol.PartitionLeader && f.hasMoved(x.Broker, x.Received) {
		return filter.Refuse(protocol.NotLeaderOrFollower, why)
	}
	return nil
}

// delaySlowResponse delays the connection by the time that a slow response takes.
func delaySlowResponse(x *filter.Exchange) {
	bytesPerSecond, ok := x.Get().(int)
	if !ok {
		return
	}
	seconds := float64(x.Answered) / float64(bytesPerSecond)
	// Wait returns an error if the connection ends, which needs no delay.
	_ = x.Wait(time.Duration(seconds * float64(time.Second)))
}

// hasMoved reports whether a broker has lost its leaderships.
func (f *Filter) hasMoved(broker int32, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return now.Before(f.moved[broker])
}

// moveLeaders replaces leaders that have lost their leaderships with another in-sync replica, or
// with none if there is no other. The other broker does not know that it should lead, so clients
// are sent back and forth, as when metadata spreads slowly.
func (f *Filter) moveLeaders(exchange *filter.Exchange, r *kmsg.MetadataResponse) error {
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			if p.Leader < 0 || !f.hasMoved(p.Leader, exchange.Received) {
				continue
			}
			other := slices.IndexFunc(p.ISR, func(id int32) bool { return id != p.Leader })
			if other >= 0 {
				p.Leader = p.ISR[other]
			} else {
				p.Leader = -1
				p.ErrorCode = int16(protocol.LeaderNotAvailable)
			}
		}
	}
	return nil
}

// drawFaults returns the faults that a request meets. Each fault draws one random number for each
// request with its keys, so faults do not influence each other.
func (f *Filter) drawFaults(key int16) (drawn []*fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.faults {
		x := &f.faults[i]
		if x.hasKey(key) && f.rng.Float64() < x.Rate {
			drawn = append(drawn, x)
		}
	}
	return drawn
}

// hasKey reports whether a fault is for an API key.
func (x *fault) hasKey(key int16) bool {
	if x.keys[0] == filter.EveryKey {
		return !filter.Begins(key)
	}
	return slices.Contains(x.keys, key)
}
