package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// patience is the time for a response that arrives at once, except on a busy machine.
const patience = time.Minute

// far is a broker that responds to ListGroups with groups whose names have 1,000 bytes times the
// correlation id. Tests can replace the response.
type far struct {
	t      *testing.T
	answer func(nc net.Conn, correlation int32, body []byte)

	mu    sync.Mutex
	dials int
	down  bool
	conns []net.Conn
}

func (f *far) dial(broker int32, _ time.Duration) (net.Conn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dials++
	if f.down {
		return nil, errors.New("refused")
	}
	near, there := net.Pipe()
	f.conns = append(f.conns, there)
	go f.serve(there)
	return near, nil
}

func (f *far) serve(nc net.Conn) {
	defer nc.Close()
	var mu sync.Mutex
	for {
		var head [4]byte
		if _, err := io.ReadFull(nc, head[:]); err != nil {
			return
		}
		frame := make([]byte, binary.BigEndian.Uint32(head[:]))
		if _, err := io.ReadFull(nc, frame); err != nil {
			return
		}
		correlation := int32(binary.BigEndian.Uint32(frame[4:]))
		go func() {
			mu.Lock()
			defer mu.Unlock()
			f.answer(nc, correlation, frame)
		}()
	}
}

func reply(correlation int32, rest []byte) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(4+len(rest)))
	b = binary.BigEndian.AppendUint32(b, uint32(correlation))
	return append(b, rest...)
}

func ask() *kmsg.ListGroupsRequest {
	q := kmsg.NewPtrListGroupsRequest()
	q.Version = 4
	return q
}

func groups(name string) []byte {
	r := kmsg.NewListGroupsResponse()
	r.Version = 4
	for part := range slices.Chunk([]byte(name), 30_000) { // a string has at most 32,767 bytes
		r.Groups = append(r.Groups, kmsg.ListGroupsResponseGroup{Group: string(part)})
	}
	return r.AppendTo([]byte{0})
}

func newFar(t *testing.T) *far {
	f := &far{t: t}
	f.answer = func(nc net.Conn, correlation int32, _ []byte) {
		nc.Write(reply(correlation, groups(strings.Repeat("x", int(correlation)*1000))))
	}
	return f
}

func TestConn(t *testing.T) {
	f := newFar(t)
	nc, _ := f.dial(1, patience)
	c := NewConn(nc, "me", 1<<20)
	defer c.Close()
	for i := 1; i < 200; i++ { // the responses exceed the initial buffer
		q := ask()
		body, err := c.Exchange(q, patience)
		if err != nil {
			t.Fatal(err)
		}
		r, err := Read(q, body)
		if err != nil || !bytes.Equal(r.AppendTo([]byte{0}), groups(strings.Repeat("x", i*1000))) {
			t.Fatalf("request %d: wrong response: %v", i, err)
		}
	}
	if len(c.in) < 199_000 {
		t.Errorf("the buffer has only %d bytes after large responses", len(c.in))
	}
	f.answer = func(nc net.Conn, correlation int32, _ []byte) { nc.Write(reply(correlation, groups("x"))) }
	for range keepRounds + 1 {
		if _, err := c.Exchange(ask(), patience); err != nil {
			t.Fatal(err)
		}
	}
	if len(c.in) > firstBytes {
		t.Errorf("the buffer still has %d bytes after many small responses", len(c.in))
	}
}

func TestConnInvalidResponses(t *testing.T) {
	for name, answer := range map[string]func(nc net.Conn, correlation int32, body []byte){
		"too long":          func(nc net.Conn, _ int32, _ []byte) { nc.Write([]byte{0, 16, 0, 1, 0, 0, 0, 0}) },
		"negative":          func(nc net.Conn, _ int32, _ []byte) { nc.Write([]byte{255, 0, 0, 1, 0, 0, 0, 0}) },
		"another request's": func(nc net.Conn, c int32, _ []byte) { nc.Write(reply(c+1, groups("x"))) },
		"no header":         func(nc net.Conn, c int32, _ []byte) { nc.Write(reply(c, nil)) },
		"a tag beyond":      func(nc net.Conn, c int32, _ []byte) { nc.Write(reply(c, []byte{1, 0, 9})) },
		"two answers":       func(nc net.Conn, c int32, _ []byte) { nc.Write(append(reply(c, groups("x")), 1, 2, 3)) },
	} {
		f := newFar(t)
		f.answer = answer
		nc, _ := f.dial(1, patience)
		c := NewConn(nc, "me", 1<<20)
		if _, err := c.Exchange(ask(), patience); !errors.Is(err, protocol.ErrMalformed) {
			t.Errorf("%s: got error %v, want ErrMalformed", name, err)
		}
		c.Close()
	}
	f := newFar(t)
	f.answer = func(nc net.Conn, c int32, _ []byte) { nc.Write(reply(c, groups("xxxxxxxx"))[:20]); nc.Close() }
	nc, _ := f.dial(1, patience)
	c := NewConn(nc, "me", 1<<20)
	if _, err := c.Exchange(ask(), patience); err == nil {
		t.Error("an incomplete response was accepted")
	}
}

// TestHeaderTags checks that unknown tags in the response header, which newer brokers may send, are
// skipped.
func TestHeaderTags(t *testing.T) {
	f := newFar(t)
	f.answer = func(nc net.Conn, c int32, _ []byte) {
		nc.Write(reply(c, append([]byte{1, 0, 1, 7}, groups("x")[1:]...)))
	}
	nc, _ := f.dial(1, patience)
	c := NewConn(nc, "me", 1<<20)
	defer c.Close()
	body, err := c.Exchange(ask(), patience)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Read(ask(), body); err != nil {
		t.Error(err)
	}
}

func newPool(f *far, now *time.Time) *Pool {
	return NewPool(Config{Dial: f.dial, ClientID: "me", MaxFrame: 1 << 20, Now: func() time.Time { return *now }})
}

func TestPoolPipelines(t *testing.T) {
	f, now := newFar(t), time.Now()
	var mu sync.Mutex
	var waiting []int32
	all := make(chan struct{})
	f.answer = func(nc net.Conn, correlation int32, _ []byte) {
		mu.Lock()
		waiting = append(waiting, correlation)
		full := len(waiting) == 10
		mu.Unlock()
		if full {
			for c := int32(1); c <= 10; c++ {
				nc.Write(reply(c, groups("g")))
			}
			close(all)
		}
	}
	p := newPool(f, &now)
	defer p.Close()
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			if _, err := p.Request(context.Background(), 7, ask()); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	<-all
	if f.dials != 1 {
		t.Errorf("%d connections for one broker, want 1", f.dials)
	}
}

// If very many requests are in flight, further ones wait for their turn, or until their context is
// done.
func TestPoolWaitsForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, sent := newFar(t), 0
		f.answer = func(net.Conn, int32, []byte) { sent++ }
		p := NewPool(Config{Dial: f.dial, ClientID: "me", MaxFrame: 1 << 20})
		defer p.Close()
		const more = 10
		results := make(chan error, maxInFlight+more)
		for range maxInFlight + more {
			go func() {
				_, err := p.Request(t.Context(), 7, ask())
				results <- err
			}()
		}
		synctest.Wait()
		if sent != maxInFlight || len(results) > 0 {
			t.Fatalf("%d requests were sent and %d have a result, want %d and 0", sent, len(results), maxInFlight)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := p.Request(ctx, 7, ask()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a request that waits in vain: got error %v", err)
		}
		for c := range int32(maxInFlight + more) {
			f.conns[0].Write(reply(c+1, groups("g")))
			if err := <-results; err != nil {
				t.Fatal(err)
			}
			synctest.Wait() // the next request is sent
		}
	})
}

// A broker that does not respond is noticed even if the caller has given up the request.
func TestPoolLeavesSilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFar(t)
		answer := f.answer
		f.answer = func(net.Conn, int32, []byte) {}
		p := NewPool(Config{Dial: f.dial, ClientID: "me", MaxFrame: 1 << 20, Timeout: 10 * time.Second})
		defer p.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := p.Request(ctx, 7, ask()); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got error %v", err)
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		f.answer = answer
		if _, err := p.Request(t.Context(), 7, ask()); err != nil || f.dials != 2 {
			t.Errorf("the next request: got error %v after %d connections, want none after 2", err, f.dials)
		}
	})
}

func TestPoolBacksOff(t *testing.T) {
	f, now := newFar(t), time.Now()
	f.down = true
	p := newPool(f, &now)
	defer p.Close()
	var first error
	for range 3 {
		_, err := p.Request(context.Background(), 7, ask())
		if err == nil {
			t.Fatal("a request to an unreachable broker succeeded")
		}
		if first == nil {
			first = err
		}
		if err.Error() != first.Error() {
			t.Errorf("a request without an attempt to connect gave the reason %q, want %q", err, first)
		}
	}
	if f.dials != 1 {
		t.Errorf("%d attempts to connect without a pause, want 1", f.dials)
	}
	now = now.Add(firstBackoff)
	f.down = false
	if _, err := p.Request(context.Background(), 7, ask()); err != nil || f.dials != 2 {
		t.Errorf("got error %v after %d attempts, want none after 2", err, f.dials)
	}
	f.down = true
	p.Forget(7)
	if _, err := p.Request(context.Background(), 7, ask()); err == nil || f.dials != 3 {
		t.Errorf("got error %v after %d attempts, want one after 3", err, f.dials)
	}
}

// Forget must not wait for a connection that is being opened, because it is called while metadata
// is applied. Close closes that connection later.
func TestForgetDoesNotWait(t *testing.T) {
	f, now := newFar(t), time.Now()
	p := newPool(f, &now)
	dialing, forgotten := make(chan struct{}), make(chan struct{})
	p.cfg.Dial = func(broker int32, limit time.Duration) (net.Conn, error) {
		close(dialing)
		<-forgotten
		return f.dial(broker, limit)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := p.Request(context.Background(), 7, ask()); err != nil {
			t.Error(err)
		}
	})
	<-dialing
	p.Forget(7)
	close(forgotten)
	wg.Wait()
	p.Close()
}

func TestPoolReconnects(t *testing.T) {
	f, now := newFar(t), time.Now()
	p := newPool(f, &now)
	if _, err := p.Request(context.Background(), 7, ask()); err != nil {
		t.Fatal(err)
	}
	f.answer = func(nc net.Conn, _ int32, _ []byte) { nc.Close() }
	if _, err := p.Request(context.Background(), 7, ask()); err == nil {
		t.Fatal("a request succeeded although the connection was closed")
	}
	f.answer = newFar(t).answer
	if _, err := p.Request(context.Background(), 7, ask()); err != nil {
		t.Fatal(err)
	}
	if f.dials != 2 {
		t.Errorf("%d connections, want 2", f.dials)
	}
	// Close must also end requests in flight.
	f.answer = func(net.Conn, int32, []byte) { go p.Close() }
	if _, err := p.Request(context.Background(), 7, ask()); err == nil {
		t.Fatal("a request succeeded although the pool was closed")
	}
	if _, err := p.Request(context.Background(), 7, ask()); !errors.Is(err, ErrClosed) {
		t.Errorf("got error %v after Close, want ErrClosed", err)
	}
}

// expiring is a connection with a login that expires.
type expiring struct {
	net.Conn
	renewAt time.Time
}

func (c expiring) RenewAt() time.Time { return c.renewAt }

// Before a login expires, later requests use a new connection. Earlier ones still get their
// responses.
func TestPoolRenewsLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFar(t)
		f.answer = func(net.Conn, int32, []byte) {}
		p := NewPool(Config{ClientID: "me", MaxFrame: 1 << 20, Timeout: time.Hour, Dial: func(id int32, timeout time.Duration) (net.Conn, error) {
			nc, err := f.dial(id, timeout)
			return expiring{nc, time.Now().Add(time.Minute)}, err
		}})
		defer p.Close()
		results := make(chan error, 3)
		request := func() {
			_, err := p.Request(t.Context(), 7, ask())
			results <- err
		}
		for range 2 {
			go request()
			time.Sleep(30 * time.Second)
		}
		go request()
		synctest.Wait()
		if f.dials != 2 {
			t.Fatalf("%d connections after a minute, want 2", f.dials)
		}
		f.conns[1].Write(reply(1, groups("g")))
		f.conns[0].Write(reply(1, groups("g")))
		f.conns[0].Write(reply(2, groups("g")))
		for range 3 {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
		synctest.Wait()
		if n := len(p.open); n != 1 {
			t.Errorf("%d connections are open, want 1", n)
		}
	})
}

// Requests that wait for another request's dial must not stop the clock.
func TestPoolSharesSlowDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errSlow := errors.New("no response")
		p := NewPool(Config{Dial: func(_ int32, timeout time.Duration) (net.Conn, error) {
			time.Sleep(timeout)
			return nil, errSlow
		}})
		defer p.Close()
		var all sync.WaitGroup
		for range 2 {
			all.Go(func() {
				if _, err := p.Request(t.Context(), 1, ask()); !errors.Is(err, errSlow) {
					t.Errorf("got %v, want %v", err, errSlow)
				}
			})
		}
		all.Wait()
	})
}
