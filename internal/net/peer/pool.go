package peer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/slowlock"
	"weir/protocol"
	"weir/protocol/response"
)

// Config configures a Pool.
type Config struct {
	Dial     Dialer
	ClientID string
	MaxFrame int // maximum size of a response in bytes
	// Timeout limits how long a request waits until it can be sent, how long it then waits for its
	// response, and how long connecting may take. 0 means 30 s.
	Timeout time.Duration
	Now     func() time.Time
}

// Pool has one connection to each broker, which it opens when it is needed. It is safe for
// concurrent use. Requests to the same broker are sent without waiting for the responses to earlier
// ones, as long as no more than maxInFlight have no response.
type Pool struct {
	cfg    Config
	format *kmsg.RequestFormatter

	mu     sync.Mutex
	links  map[int32]*link
	open   map[*shared]struct{} // all connections, with those that others have replaced
	closed bool
	wg     sync.WaitGroup
}

// ErrClosed is the error of all requests after Close.
var ErrClosed = errors.New("the broker is shutting down")

// After a failure to connect, requests fail at once for this time, which doubles with each further
// failure.
const (
	firstBackoff = 20 * time.Millisecond
	maxBackoff   = time.Second
)

const (
	maxInFlight = 256 // requests to one broker without a response; others wait
	readBytes   = 16 << 10
)

// link is the connection to one broker, or the time of the next attempt to connect. Links are never
// removed from the Pool, so Close also finds a connection that is being opened.
type link struct {
	inFlight chan struct{} // has an element for each request in flight

	mu slowlock.Mutex // held while connecting and writing
	// conn is nil before the first connection. It is changed with both mu and Pool.mu held, and may
	// be read with either.
	conn     *shared
	failures int
	failure  error // why the last attempt to connect has failed
	retryAt  time.Time
	out      []byte
}

// shared is a connection with requests of several goroutines in flight.
type shared struct {
	nc       net.Conn
	next     int32
	sent     chan *call    // requests in flight, in the order in which they were sent
	inFlight chan struct{} // that of the link
	retired  atomic.Bool   // another connection has taken its place

	once sync.Once
	err  error
	dead chan struct{}
}

// call is a request in flight.
type call struct {
	q           kmsg.Request
	correlation int32
	timeout     *time.Timer
	resp        kmsg.Response
	err         error
	done        chan struct{}
}

// NewPool returns a Pool without connections.
func NewPool(c Config) *Pool {
	if c.Timeout <= 0 {
		c.Timeout = 30 * time.Second
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	return &Pool{
		cfg:    c,
		format: kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.ClientID)),
		links:  map[int32]*link{},
		open:   map[*shared]struct{}{},
	}
}

// Request sends a request to a broker and returns the response. After an error, the broker may or
// may not have handled the request.
func (p *Pool) Request(ctx context.Context, broker int32, q kmsg.Request) (kmsg.Response, error) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil, ErrClosed
	}
	l := p.links[broker]
	if l == nil {
		l = &link{inFlight: make(chan struct{}, maxInFlight)}
		p.links[broker] = l
	}
	p.mu.Unlock()
	if err := l.enter(ctx, p.cfg.Timeout); err != nil {
		return nil, fmt.Errorf("broker %d: %w", broker, err)
	}
	c := &call{q: q, done: make(chan struct{})}
	if err := l.send(p, broker, c); err != nil {
		<-l.inFlight
		return nil, fmt.Errorf("broker %d: %w", broker, err)
	}
	select {
	case <-c.done:
	case <-ctx.Done():
		return nil, fmt.Errorf("broker %d: %w", broker, ctx.Err())
	}
	if c.err != nil {
		return nil, fmt.Errorf("broker %d: %w", broker, c.err)
	}
	return c.resp, nil
}

// Forget closes the connection to a broker that has left or has another address. Requests in flight
// fail.
func (p *Pool) Forget(broker int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.links[broker]; l != nil && l.conn != nil {
		l.conn.end(errors.New("the broker has left the cluster or changed its address"))
	}
}

// Close closes all connections. Requests in flight fail.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	for s := range p.open {
		s.end(ErrClosed)
	}
	p.mu.Unlock()
	p.wg.Wait()
}

// enter counts a request in flight. If there are too many, it waits until another one is complete.
func (l *link) enter(ctx context.Context, limit time.Duration) error {
	select {
	case l.inFlight <- struct{}{}:
		return nil
	default:
	}
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case l.inFlight <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return fmt.Errorf("%d other requests were in flight for %v", maxInFlight, limit)
	}
}

// send sends a request after enter. It connects first if there is no open connection.
func (l *link) send(p *Pool, broker int32, c *call) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil || l.conn.ended() || l.conn.expires(p.cfg.Now()) {
		old := l.conn
		switch err := l.connect(p, broker); {
		case err != nil && (old == nil || old.ended()):
			return err
		case err == nil && old != nil:
			old.retire()
		}
	}
	s := l.conn
	s.next++
	c.correlation = s.next
	var err error
	if l.out, err = protocol.AppendRequest(l.out[:0], p.format, c.q, c.correlation); err != nil {
		return err
	}
	// Later requests on a connection without responses would wait in vain too.
	c.timeout = time.AfterFunc(p.cfg.Timeout, func() {
		s.end(fmt.Errorf("no response within %v", p.cfg.Timeout))
	})
	s.sent <- c // it has room for all requests in flight
	if err := s.nc.SetWriteDeadline(time.Now().Add(p.cfg.Timeout)); err != nil {
		s.end(err)
	} else if _, err := s.nc.Write(l.out); err != nil {
		s.end(err)
	}
	if cap(l.out) > readBytes {
		l.out = nil
	}
	return nil // if the write failed, the reader completes the call
}

func (l *link) connect(p *Pool, broker int32) error {
	if p.isClosed() { // while the request waited
		return ErrClosed
	}
	if now := p.cfg.Now(); now.Before(l.retryAt) {
		return l.failure
	}
	nc, err := p.cfg.Dial(broker, p.cfg.Timeout)
	if err != nil {
		wait := min(firstBackoff<<min(l.failures, 10), maxBackoff)
		l.failures++
		l.failure = err
		l.retryAt = p.cfg.Now().Add(wait)
		return err
	}
	l.failures = 0
	s := &shared{
		nc:       nc,
		sent:     make(chan *call, maxInFlight),
		inFlight: l.inFlight,
		dead:     make(chan struct{}),
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		nc.Close()
		return ErrClosed
	}
	l.conn = s
	p.open[s] = struct{}{}
	p.wg.Add(1)
	go func() {
		defer p.wg.Done()
		s.read(p.cfg.MaxFrame)
		p.mu.Lock()
		delete(p.open, s)
		p.mu.Unlock()
		l.mu.Lock() // send adds calls only while it holds the lock and the connection is open
		defer l.mu.Unlock()
		s.fail()
	}()
	return nil
}

func (p *Pool) isClosed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// expires reports whether the login of the connection is about to expire.
func (s *shared) expires(now time.Time) bool {
	c, limited := s.nc.(interface{ RenewAt() time.Time })
	return limited && !now.Before(c.RenewAt())
}

var errReplaced = errors.New("the connection was replaced by another one")

// retire closes the connection as soon as no request is in flight on it.
func (s *shared) retire() {
	s.retired.Store(true)
	if len(s.sent) == 0 {
		s.end(errReplaced)
	}
}

func (s *shared) ended() bool {
	select {
	case <-s.dead:
		return true
	default:
		return false
	}
}

// end closes the connection. The first call sets the error for all requests in flight.
func (s *shared) end(err error) {
	s.once.Do(func() {
		s.err = err
		close(s.dead)
		s.nc.Close()
	})
}

// read processes responses until the connection ends.
func (s *shared) read(maxFrame int) {
	r := bufio.NewReaderSize(s.nc, readBytes)
	for {
		frame, err := response.ReadFrame(r, nil, maxFrame)
		if err == nil {
			err = s.answer(frame)
		}
		if err != nil {
			s.end(err)
			return
		}
	}
}

// fail completes all requests in flight with the connection's error.
func (s *shared) fail() {
	for {
		select {
		case c := <-s.sent:
			s.complete(c, s.err)
		default:
			return
		}
	}
}

// answer passes a response to the oldest request in flight.
func (s *shared) answer(frame []byte) error {
	var c *call
	select {
	case c = <-s.sent:
	default:
		return fmt.Errorf("%w: response without a request", protocol.ErrMalformed)
	}
	body, err := response.Body(c.q, c.correlation, frame)
	if err == nil {
		c.resp, err = Read(c.q, body)
	}
	s.complete(c, err)
	if err == nil && s.retired.Load() && len(s.sent) == 0 {
		return errReplaced
	}
	return err
}

// complete ends a call, so that another request can be sent.
func (s *shared) complete(c *call, err error) {
	c.timeout.Stop()
	c.err = err
	close(c.done)
	<-s.inFlight
}
