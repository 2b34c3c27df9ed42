package ratelimit

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"weir/proxy/filter"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client that sends as fast as it can is held to its rate, and does not slow down other clients.
func TestRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := New(Config{Requests: 10, Bytes: 1000}, nil)
		if err != nil {
			t.Fatal(err)
		}
		chain := filter.NewChain(f)
		ask := func(client string, bytes, answered int) time.Duration {
			x := &filter.Exchange{Context: t.Context(), Key: 1, ClientID: client, Bytes: bytes}
			chain.Begin(x)
			start := time.Now()
			if err := x.Before(); err != nil {
				t.Fatal(err)
			}
			x.Answered = answered
			if err := x.After(); err != nil {
				t.Fatal(err)
			}
			return time.Since(start)
		}
		start := time.Now()
		for range 110 {
			ask("a", 1, 0)
		}
		if d := time.Since(start).Round(time.Millisecond); d != 10*time.Second {
			t.Errorf("110 requests took %s", d)
		}
		if d := ask("b", 1, 0); d != 0 {
			t.Errorf("another client waited %s", d)
		}
		start = time.Now()
		ask("c", 500, 2500)
		ask("c", 0, 0)
		if d := time.Since(start).Round(time.Millisecond); d != 2*time.Second {
			t.Errorf("2,000 bytes above the limit took %s", d)
		}
		if d := ask("d", 10_000_000, 0); d != maxWait {
			t.Errorf("the largest delay is %s", d)
		}
	})
}

func TestManyClients(t *testing.T) {
	now := time.Unix(0, 0)
	f, err := New(Config{Requests: 1}, func() time.Time { return now })
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 * maxClients {
		f.charge(fmt.Sprint(i), 5, 0)
	}
	if n := len(f.clients); n > maxClients {
		t.Errorf("%d clients are remembered", n)
	}
	for _, c := range []Config{{}, {Requests: -1}, {Bytes: -1}} {
		if _, err := New(c, nil); err == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
}

// A user has one allowance, whatever client ids it uses. Unknown users share that of their host.
func TestUsers(t *testing.T) {
	now := time.Unix(0, 0)
	f, err := New(Config{Requests: 1, ExceptUsers: filter.Users{"ann"}}, func() time.Time { return now })
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a client that has to wait gets an error instead
	chain := filter.NewChain(f)
	ask := func(user, remote, id string) bool {
		x := &filter.Exchange{Context: ctx, Key: 1, ClientID: id, Client: filter.Client{Remote: remote}}
		x.Client.Identify(filter.Identity{User: user})
		chain.Begin(x)
		return x.Before() == nil
	}
	for i, c := range []struct {
		user, remote string
		passes       bool
	}{
		{"ann", "h:1", true}, {"ann", "h:1", true}, {"bob", "h:1", true}, {"bob", "i:1", false}, {"carl", "h:1", true},
		{"", "h:1", true}, {"", "h:2", false}, {"", "i:3", true}, {"", "[::1]:3", true}, {"", "[::2]:3", true}, {"", "[::1]:4", false},
	} {
		if got := ask(c.user, c.remote, fmt.Sprint(i)); got != c.passes {
			t.Errorf("request %d of %+v passes: %v", i, c, got)
		}
	}
}

// A limit for some users does not delay clients that have not authenticated yet.
func TestAuthenticationIsNotLimited(t *testing.T) {
	for _, c := range []Config{{Users: filter.Users{"bob"}}, {ExceptUsers: filter.Users{"alice", "CN=app"}}} {
		c.Requests = 100
		for _, r := range []struct {
			who    filter.Identity
			key    kmsg.Key
			counts bool
		}{
			{filter.Identity{}, kmsg.ApiVersions, false},
			{filter.Identity{}, kmsg.SASLHandshake, false},
			{filter.Identity{}, kmsg.SASLAuthenticate, false},
			{filter.Identity{User: "CN=app", HasUnknownLogin: true}, kmsg.SASLAuthenticate, false},
			{filter.Identity{}, kmsg.Metadata, true},
			{filter.Identity{User: "bob"}, kmsg.ApiVersions, true},
		} {
			f, err := New(c, nil)
			if err != nil {
				t.Fatal(err)
			}
			x := &filter.Exchange{Context: t.Context(), Key: int16(r.key)}
			x.Client.Identify(r.who)
			filter.NewChain(f).Begin(x)
			if err := errors.Join(x.Before(), x.After()); err != nil {
				t.Fatal(err)
			}
			if counts := len(f.clients) > 0; counts != r.counts {
				t.Errorf("%+v: %s of %+v counts: %v", c, r.key.Name(), r.who, counts)
			}
		}
	}
}
