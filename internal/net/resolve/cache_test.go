package resolve

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// server is a DNS server for tests in virtual time. Like the system's resolver, lookup gives up after 10 s.
type server struct {
	delay   atomic.Int64
	ips     atomic.Pointer[[]net.IPAddr]
	lookups atomic.Int32
}

const silent = time.Hour

func (s *server) set(delay time.Duration, ips ...string) {
	var all []net.IPAddr
	for _, ip := range ips {
		all = append(all, net.IPAddr{IP: net.ParseIP(ip)})
	}
	s.delay.Store(int64(delay))
	s.ips.Store(&all)
}

func (s *server) lookup(ctx context.Context, host string) ([]net.IPAddr, error) {
	s.lookups.Add(1)
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(10 * time.Second):
		return nil, &net.DNSError{Name: host, IsTimeout: true}
	case <-time.After(time.Duration(s.delay.Load())):
	}
	if ips := *s.ips.Load(); len(ips) > 0 {
		return ips, nil
	}
	return nil, &net.DNSError{Name: host, IsNotFound: true}
}

func TestLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dns server
		var log bytes.Buffer
		c := New(t.Context(), dns.lookup, slog.New(slog.NewTextHandler(&log, nil)))
		check := func(ctx context.Context, what, want string, wait time.Duration) {
			t.Helper()
			began, got := time.Now(), "absent"
			if ips, err := c.Lookup(ctx, "a.test"); err == nil {
				got = ips[0].String()
			} else if e, _ := errors.AsType[*net.DNSError](err); e.IsTimeout {
				got = "unknown"
			}
			if took := time.Since(began); got != want || took != wait {
				t.Errorf("%s: %s after %v of virtual time, want %s after %v", what, got, took, want, wait)
			}
		}
		quick, full := t.Context(), WithFullWait(t.Context())
		dns.set(silent)
		check(quick, "the first caller", "unknown", firstWait)
		check(quick, "the next caller", "unknown", 0)
		check(full, "the resolver's timeout", "unknown", 10*time.Second-firstWait)
		if c.IsKnown("a.test:1") {
			t.Error("a timeout counts as a response")
		}
		check(full, "the second timeout", "unknown", 10*time.Second)
		if n := dns.lookups.Load(); n != 2 {
			t.Errorf("%d lookups, want 2", n)
		}
		dns.set(3*time.Second, "192.0.2.1")
		check(quick, "a slow server", "unknown", laterWait)
		check(full, "its response", "192.0.2.1", 3*time.Second-laterWait)
		dns.set(silent)
		check(quick, "silence after a response", "192.0.2.1", laterWait)
		check(full, "a timeout after a response", "192.0.2.1", 10*time.Second-laterWait)
		dns.set(0, "192.0.2.2")
		check(quick, "a new address", "192.0.2.2", 0)
		dns.set(0)
		check(quick, "a removed name", "absent", 0)
		synctest.Wait() // for the goroutine that has logged
		if n := strings.Count(log.String(), "name=a.test"); n != 1 {
			t.Errorf("the name is logged %d times, want once:\n%s", n, &log)
		}
		dns.set(silent)
		check(quick, "a lookup that must end with the test's context", "absent", laterWait)
	})
}

func TestDialer(t *testing.T) {
	refused := errors.New("refused")
	for _, x := range []struct {
		ips  []string
		want string
		wait time.Duration
	}{
		{[]string{"192.0.2.1", "::2"}, "connected", 0},
		{[]string{"::2", "192.0.2.1"}, "connected", 0},
		{[]string{"::3", "192.0.2.1"}, "connected", fallbackDelay},
		{[]string{"::2", "::3"}, "refused", time.Minute},
		{nil, "dial tcp: lookup a.test: ", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var dns server
			dns.set(0, x.ips...)
			dial := New(t.Context(), dns.lookup, slog.New(slog.DiscardHandler)).Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
				switch address {
				case "192.0.2.1:9":
					nc, _ := net.Pipe()
					return nc, nil
				case "[::2]:9":
					return nil, refused
				}
				<-ctx.Done()
				return nil, ctx.Err()
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began, got := time.Now(), "connected"
			if _, err := dial(ctx, "tcp", "a.test:9"); err != nil {
				got = err.Error()
			}
			if took := time.Since(began); got != x.want || took != x.wait {
				t.Errorf("%v: %q after %v of virtual time, want %q after %v", x.ips, got, took, x.want, x.wait)
			}
		})
	}
}
