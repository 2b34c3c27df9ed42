package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

const delay = 10 * time.Millisecond

// expect checks the error of a call and the virtual time that it takes.
func expect(t *testing.T, want error, after time.Duration, call func() error) {
	t.Helper()
	start := time.Now()
	err := call()
	if took := time.Since(start); !errors.Is(err, want) || took != after {
		t.Errorf("got %v after %v, want %v after %v", err, took, want, after)
	}
	if op := new(net.OpError); err != nil && !errors.Is(err, io.EOF) && !errors.As(err, &op) {
		t.Errorf("%v is not a *net.OpError", err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func read(c net.Conn, n int) func() error {
	return func() error { return errorOf(io.ReadFull(c, make([]byte, n))) }
}

func write(c net.Conn, n int) func() error {
	return func() error { return errorOf(c.Write(make([]byte, n))) }
}

func dial(ctx context.Context, p *Process, address string) func() error {
	return func() error { return errorOf(p.Dial(ctx, "tcp", address)) }
}

func TestDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, ctx := newPair(Link{Delay: delay}), t.Context()
		expect(t, nil, 2*delay, dial(ctx, p.client, serverAddress))
		expect(t, syscall.ECONNREFUSED, 2*delay, dial(ctx, p.client, serverIP+":1"))
		expect(t, syscall.ETIMEDOUT, 127*time.Second, dial(ctx, p.client, "10.0.0.3:1"))
		p.SetLink(serverIP, clientIP, Link{Blocked: true})
		short, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		expect(t, context.DeadlineExceeded, time.Minute, dial(short, p.client, serverAddress))
		time.AfterFunc(2*time.Second, func() { p.SetLink(serverIP, clientIP, Link{}) })
		expect(t, nil, 3*time.Second+delay, dial(ctx, p.client, serverAddress))
		time.AfterFunc(delay/2, p.client.Kill)
		expect(t, net.ErrClosed, delay/2, dial(ctx, p.client, serverAddress))
	})
}

func TestAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, ctx := newPair(Link{}), t.Context()
		second := p.Process(serverIP)
		for address, want := range map[string]error{
			serverAddress: syscall.EADDRINUSE, ":9092": syscall.EADDRINUSE, clientIP + ":1": syscall.EADDRNOTAVAIL,
			"localhost:1": nil, ":2": nil, ":0": nil, serverIP + ":0": nil,
		} {
			expect(t, want, 0, func() error { return errorOf(second.Listen("tcp", address)) })
		}
		expect(t, nil, 0, dial(ctx, p.server, "127.0.0.1:1"))
		expect(t, syscall.ECONNREFUSED, 0, dial(ctx, p.client, "localhost:1"))
		expect(t, syscall.ECONNREFUSED, 0, dial(ctx, p.client, serverIP+":1"))
		expect(t, nil, 0, dial(ctx, p.server, "localhost:2"))
		expect(t, nil, 0, dial(ctx, p.client, serverIP+":2"))
	})
}

func TestBandwidthIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(Link{Delay: delay, Bandwidth: 1e6})
		bulk, bulkPeer := p.connect(t)
		beat, beatPeer := p.connect(t)
		expect(t, nil, time.Second+time.Millisecond+delay, func() error {
			expect(t, nil, 0, write(bulk, 1e6))
			expect(t, nil, 0, write(beat, 1000))
			expect(t, nil, 2*time.Second/turnsPerSecond+time.Millisecond+delay, read(beatPeer, 1000))
			return read(bulkPeer, 1e6)()
		})
	})
}

func TestFullBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newPair(Link{Delay: delay}).connect(t)
		expect(t, nil, 0, write(a, bufferSize))
		expect(t, nil, 0, func() error { return a.SetWriteDeadline(time.Now().Add(time.Hour)) })
		expect(t, os.ErrDeadlineExceeded, time.Hour, write(a, 1))
		expect(t, nil, 0, func() error { return a.SetWriteDeadline(time.Time{}) })
		time.AfterFunc(time.Second, func() { expect(t, nil, 0, read(b, 1)) })
		expect(t, nil, time.Second, write(a, 1))
		expect(t, nil, 0, b.Close)
		expect(t, syscall.ECONNRESET, delay, write(a, 1))
	})
}

func TestBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(Link{})
		a, b := p.connect(t)
		idle, _ := p.connect(t)
		p.SetLink(clientIP, serverIP, Link{Blocked: true})
		expect(t, nil, 0, write(b, 1))
		expect(t, nil, 0, read(a, 1))
		expect(t, nil, 0, write(a, 1))
		expect(t, nil, 0, a.Close)
		time.AfterFunc(time.Minute, func() { p.SetLink(clientIP, serverIP, Link{}) })
		expect(t, nil, time.Minute, read(b, 1))
		expect(t, io.EOF, 0, read(b, 1))
		p.SetLink(clientIP, serverIP, Link{Blocked: true})
		expect(t, syscall.ETIMEDOUT, 150*time.Second, read(idle, 1))
	})
}

func TestDialsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(Link{})
		p.SetLink(serverIP, clientIP, Link{DialsBlocked: true})
		expect(t, syscall.ETIMEDOUT, 127*time.Second, dial(t.Context(), p.server, clientIP+":1"))
		a, b := p.connect(t)
		expect(t, nil, 0, write(b, 1))
		expect(t, nil, 0, read(a, 1))
		p.SetLink(serverIP, clientIP, Link{})
		p.SetLink(clientIP, serverIP, Link{DialsBlocked: true})
		expect(t, nil, 0, write(b, 1))
		expect(t, syscall.ETIMEDOUT, 150*time.Second, read(a, 1))
	})
}

func TestKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(Link{Delay: delay})
		a, b := p.connect(t)
		p.server.Kill()
		expect(t, net.ErrClosed, 0, read(b, 1))
		expect(t, net.ErrClosed, 0, func() error { return errorOf(p.listener.Accept()) })
		expect(t, net.ErrClosed, 0, func() error { return errorOf(p.server.Listen("tcp", ":0")) })
		expect(t, io.EOF, delay, read(a, 1))
		if c, s := p.client.Connections(), p.server.Connections(); c != 1 || s != 0 {
			t.Errorf("%d and %d connections, want 1 and 0", c, s)
		}
		must(p.Process(serverIP).Listen("tcp", serverAddress))
		expect(t, net.ErrClosed, 0, p.listener.Close) // must not release its successor's port
		expect(t, nil, 2*delay, dial(t.Context(), p.client, serverAddress))
	})
}

func TestPowerOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(Link{Delay: delay})
		busy, _ := p.connect(t)
		idle, _ := p.connect(t)
		p.server.PowerOff()
		expect(t, syscall.ETIMEDOUT, 127*time.Second, dial(t.Context(), p.client, serverAddress))
		p.Process(serverIP)
		expect(t, nil, 0, write(busy, 1))
		expect(t, syscall.ECONNRESET, 2*delay, read(busy, 1))
		expect(t, syscall.ECONNRESET, 15*time.Second-delay, read(idle, 1))
	})
}

func TestDatagrams(t *testing.T) {
	for _, c := range []struct {
		link              Link
		sent, least, most int
	}{
		{Link{Delay: delay, DialsBlocked: true}, 200, 200, 200},
		{Link{Blocked: true}, 200, 0, 0},
		{Link{Loss: 0.25}, 200, 130, 170},
		{Link{Bandwidth: 10}, 200, 11, 11},
		{Link{}, 1000, maxDatagrams, maxDatagrams},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(c.link)
			a, b := must(p.client.ListenPacket("udp", ":7")), must(p.server.ListenPacket("udp", serverAddress))
			for range c.sent {
				must(a.WriteTo([]byte{1}, b.LocalAddr()))
			}
			expect(t, nil, 0, func() error { return b.SetDeadline(time.Now().Add(time.Hour)) })
			got := 0
			for range c.sent + 1 {
				if n, from, _ := b.ReadFrom(make([]byte, 2)); n == 1 && from.String() == clientIP+":7" {
					got++
				}
			}
			if got < c.least || got > c.most {
				t.Errorf("%+v: %d datagrams arrived", c, got)
			}
		})
	}
}

func TestMessagesDoNotAllocate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newPair(Link{Delay: delay, Bandwidth: 1e6}).connect(t)
		message := make([]byte, 100)
		if n := testing.AllocsPerRun(1000, func() {
			must(a.Write(message))
			must(b.Read(message))
		}); n > 0 {
			t.Errorf("%v allocations per message", n)
		}
	})
}
