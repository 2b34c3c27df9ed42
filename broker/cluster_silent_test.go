package broker_test

import (
	"context"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
)

// silence makes connections that from some time on receive nothing from certain addresses, not even
// the end of the connection.
type silence struct {
	of atomic.Value // []string
}

func (s *silence) dial(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	nc, err := d.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &silentConn{Conn: nc, s: s, to: address}, nil
}

type silentConn struct {
	net.Conn
	s  *silence
	to string

	mu     sync.Mutex
	limit  time.Time
	closed bool
}

func (c *silentConn) silent() bool {
	of, _ := c.s.of.Load().([]string)
	return slices.Contains(of, c.to)
}

func (c *silentConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.silent() {
		return n, err
	}
	t := time.NewTicker(time.Millisecond)
	defer t.Stop()
	for ; ; <-t.C {
		c.mu.Lock()
		limit, closed := c.limit, c.closed
		c.mu.Unlock()
		if closed {
			return 0, net.ErrClosed
		}
		if !limit.IsZero() && time.Now().After(limit) {
			return 0, os.ErrDeadlineExceeded
		}
	}
}

func (c *silentConn) Write(b []byte) (int, error) {
	if c.silent() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *silentConn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

func (c *silentConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.limit = t
	c.mu.Unlock()
	return c.Conn.SetReadDeadline(t)
}

func (c *silentConn) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	return c.Conn.Close()
}

// A broker whose heartbeat went to a controller that is cut off asks the next controller before its
// session expires.
func TestSilentController(t *testing.T) {
	t.Parallel()
	const session = time.Second
	var s silence
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := broker.StartCluster(ctx, 3, broker.ClusterConfig{Dir: t.TempDir(), Set: []string{"broker.session.timeout.ms=1000", "broker.heartbeat.interval.ms=100"},
		Config: broker.Config{Dial: s.dial}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var leader int32
	awaitQuorum(t, c.Broker(1), "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		leader = p.LeaderID
		return len(p.CurrentVoters) == 3
	})
	s.of.Store([]string{c.Broker(leader).Addr()})
	<-time.After(session / 4) // a heartbeat is in progress then
	if err := c.Kill(leader); err != nil {
		t.Error(err)
	}
	<-time.After(3 * session)
	// a heartbeat that still waits for its response waits forever
	if err := c.Wait(ctx); err != nil {
		t.Error(err)
	}
}

// A broker stops soon even when another one is suspended and has not heard of the new leaders, or
// when all others are, so that there is no controller. No broker is fenced in the meantime.
func TestStopAmongSilent(t *testing.T) {
	long(t)
	t.Parallel()
	for silent := 1; silent <= 2; silent++ {
		t.Run(strconv.Itoa(silent), func(t *testing.T) {
			stopsWithin(t, 10*time.Second, func() time.Duration { return stopAmongSilent(t, silent) })
		})
	}
}

// stopsWithin checks how long a broker takes to stop. On a busy machine, it can take longer by
// chance, but not each time.
func stopsWithin(t *testing.T, limit time.Duration, stop func() time.Duration) {
	t.Helper()
	for range 3 {
		took := stop()
		t.Logf("stopped after %v", took)
		if took <= limit {
			return
		}
	}
	t.Errorf("it never stops within %v", limit)
}

// stopAmongSilent stops the leader of a new cluster while some of the others are silent, and
// returns how long that takes.
func stopAmongSilent(t *testing.T, silent int) time.Duration {
	t.Helper()
	var s silence
	c, _ := startClusterOf(t, 3, broker.ClusterConfig{Dir: t.TempDir(), Set: []string{"broker.session.timeout.ms=120000"}, Config: broker.Config{Dial: s.dial}})
	defer c.Close()
	defer s.of.Store([]string{})
	var leader int32
	awaitQuorum(t, c.Broker(1), "three votes", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool {
		leader = p.LeaderID
		return len(p.CurrentVoters) == 3
	})
	create := kmsg.NewPtrCreateTopicsRequest()
	create.SetVersion(7)
	create.TimeoutMillis = 30_000
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 6, ReplicationFactor: 3}}
	if r := askBroker[*kmsg.CreateTopicsResponse](t, c.Broker(leader), create); r.Topics[0].ErrorCode != 0 {
		t.Fatalf("%+v", r.Topics[0])
	}
	var of []string
	for id := int32(1); id <= 3; id++ {
		if id != leader && len(of) < silent {
			of = append(of, c.Broker(id).Addr())
		}
	}
	s.of.Store(of)
	heard := time.AfterFunc(patience, func() { s.of.Store([]string{}) }) // the session is longer
	defer heard.Stop()
	began := time.Now()
	if err := c.Stop(leader); err != nil {
		t.Error(err)
	}
	return time.Since(began)
}

// A broker does not wait for a heartbeat whose response was lost, although the controller is the
// same.
func TestLostHeartbeat(t *testing.T) {
	t.Parallel()
	var s silence
	c, _ := startClusterOf(t, 3, broker.ClusterConfig{Dir: t.TempDir(), Config: broker.Config{Dial: s.dial},
		Set: []string{"broker.session.timeout.ms=1000", "broker.heartbeat.interval.ms=100"}})
	var leader int32
	awaitQuorum(t, c.Broker(1), "leader", func(p *kmsg.DescribeQuorumResponseTopicPartition) bool { leader = p.LeaderID; return true })
	s.of.Store([]string{c.Broker(leader).Addr()})
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for fenced := false; !fenced; <-tick.C {
		q := kmsg.NewPtrMetadataRequest()
		q.SetVersion(12)
		r := askBroker[*kmsg.MetadataResponse](t, c.Broker(leader), q)
		fenced = len(r.Brokers) < 3
		if r.ControllerID != leader { // on a busy machine, the voters may elect another one
			leader = r.ControllerID
			s.of.Store([]string{c.Broker(leader).Addr()})
		}
		if ctx.Err() != nil {
			t.Fatal("nobody was fenced")
		}
	}
	s.of.Store([]string{})
	// a heartbeat that still waits for its response waits forever
	if err := c.Wait(ctx); err != nil {
		t.Error(err)
	}
}

// When the controller is gone, a broker tells another one to ask for votes. It does not wait for
// the answer when it is stopped.
func TestStopWhileItElects(t *testing.T) {
	t.Parallel()
	stopsWithin(t, 5*time.Second, func() time.Duration {
		var s silence
		c, _ := startClusterOf(t, 3, broker.ClusterConfig{Dir: t.TempDir(), Config: broker.Config{Dial: s.dial}})
		defer c.Close()
		defer s.of.Store([]string{})
		for _, id := range []int32{3, 1} { // broker 3 has streams to 2 then
			lead(t, c, id)
		}
		s.of.Store([]string{c.Broker(2).Addr()})
		if err := c.Kill(1); err != nil {
			t.Error(err)
		}
		<-time.After(100 * time.Millisecond) // broker 3 has noticed
		began := time.Now()
		if err := c.Stop(3); err != nil {
			t.Error(err)
		}
		return time.Since(began)
	})
}
