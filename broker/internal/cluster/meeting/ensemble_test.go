package meeting

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"weir/config"
	"weir/internal/net/zookeeper"
	"weir/internal/sys/syserr"
)

var (
	errDown     = &net.OpError{Op: "dial", Err: &net.DNSError{}}
	errStarting = &net.OpError{Op: "dial", Err: syserr.ErrRefused}
)

// ensemble imitates ZooKeeper in virtual time. compat-tests/zookeeper uses a real one.
type ensemble struct {
	sleep    func(time.Duration) // in virtual time
	mu       sync.Mutex
	rand     *rand.Rand
	failure  error   // of all requests
	lossRate float64 // of connections, for each request
	nodes    []*fakeSession
	users    []string // in /config/users
}

type fakeSession struct {
	*ensemble
	broker zookeeper.Broker
	isLost bool
}

func (e *ensemble) locked(f func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f()
}

func (e *ensemble) pause(limit time.Duration) {
	e.locked(func() { limit = time.Duration(e.rand.Int64N(int64(limit))) })
	e.sleep(limit)
}

// expireAll ends all sessions, as if their brokers had been suspended.
func (e *ensemble) expireAll() {
	e.locked(func() {
		for _, s := range e.nodes {
			s.isLost = true
		}
		e.nodes = nil
	})
}

func (e *ensemble) place(t *testing.T, address string, sets ...string) *Place {
	t.Helper()
	source, err := config.FromSets(append(sets, "zookeeper.connect=zk"))
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	p := New(Config{Settings: s, Address: address, Process: address + time.Now().String(), Log: slog.New(slog.DiscardHandler),
		Quorum: func() []int32 { return []int32{1, 2} }})
	if !p.cfg.TLS && !p.cfg.SetACL {
		p.open = func(context.Context) (session, error) { return &fakeSession{ensemble: e}, nil }
	}
	return p
}

func (s *fakeSession) remove() {
	s.nodes = slices.DeleteFunc(s.nodes, func(other *fakeSession) bool { return other == s })
}

func (s *fakeSession) request(f func()) (err error) {
	s.pause(100 * time.Millisecond)
	defer s.pause(100 * time.Millisecond)
	s.locked(func() {
		if s.isLost = s.isLost || s.rand.Float64() < s.lossRate; s.isLost {
			err = errDown
		} else if err = s.failure; err == nil {
			f()
		}
	})
	return err
}

func (s *fakeSession) Register(_ context.Context, b zookeeper.Broker) error {
	return s.request(func() {
		s.remove()
		s.broker, s.nodes = b, append(s.nodes, s)
	})
}

// RegisterAsKafka always fails, which must not affect a broker.
func (*fakeSession) RegisterAsKafka(context.Context, zookeeper.Broker) error {
	return zookeeper.ErrUnusable
}

func (*fakeSession) Users(context.Context) ([]string, error)                  { return nil, nil }
func (*fakeSession) TakeUser(context.Context, string, string) ([]byte, error) { return nil, nil }

func (s *fakeSession) KafkaUsers(_ context.Context, isNew func(string) bool) (users []string, err error) {
	err = s.request(func() {
		users = slices.DeleteFunc(slices.Clone(s.users), func(name string) bool { return !isNew(name) })
	})
	return users, err
}

func (s *fakeSession) Brokers(context.Context) (all []zookeeper.Broker, err error) {
	err = s.request(func() {
		for _, n := range s.nodes {
			all = append(all, n.broker)
		}
	})
	return all, err
}

func (s *fakeSession) Watch(context.Context) (zookeeper.Wait, error) {
	return func(<-chan time.Time) bool {
		s.sleep(time.Second)
		return true
	}, nil
}

func (s *fakeSession) Close() {
	s.locked(func() {
		if s.isLost {
			time.AfterFunc(18*time.Second, func() { s.locked(s.remove) })
		} else {
			s.remove()
		}
	})
}
