package web

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/report/audit"
)

// oneUser accepts the password "right", unless it has a failure.
type oneUser struct {
	checks  atomic.Int32
	failure atomic.Pointer[error]
	expires time.Time
}

func (*oneUser) Methods() Methods { return Methods{Password: true} }

func (u *oneUser) Authenticate(_ context.Context, c Credentials) (*Caller, error) {
	u.checks.Add(1)
	if err := u.failure.Load(); err != nil {
		return nil, *err
	}
	if c.Password != "right" {
		return nil, u.Methods().Reject("invalid")
	}
	return &Caller{Principal: "User:" + c.User, Address: c.Address, Expires: u.expires}, nil
}

func TestGateRemembersOnlyEqualCredentials(t *testing.T) {
	var log strings.Builder
	users, trail := &oneUser{}, audit.New(slog.New(slog.NewTextHandler(&log, nil)))
	g := NewGate(GateConfig{Authenticator: users, Audit: trail})
	for _, address := range []string{"192.0.2.1", "192.0.2.1", "192.0.2.2"} {
		if who, err := g.Authenticate(t.Context(), Credentials{Address: address, User: "a", Password: "right"}); err != nil || who.Address != address {
			t.Fatalf("from %s: %v, %v", address, who, err)
		}
	}
	_, err := g.Authenticate(t.Context(), Credentials{Address: "192.0.2.1", User: "a", Password: "guess"})
	trail.Close()
	if text := log.String(); !IsRejection(err) || users.checks.Load() != 3 || !strings.Contains(text, "User:a") ||
		!strings.Contains(text, "192.0.2.1") || strings.Contains(text, "guess") {
		t.Errorf("error %v after %d checks, log %s", err, users.checks.Load(), text)
	}
}

func TestWatchEndsWithinAMinute(t *testing.T) {
	down := errors.New("no broker responds")
	for name, x := range map[string]struct {
		failure       error
		expires, ends bool
	}{"revoked": {&Rejection{}, false, true}, "unknown": {down, false, false}, "expired": {down, true, true}} {
		synctest.Test(t, func(t *testing.T) {
			users := &oneUser{}
			if x.expires {
				users.expires = time.Now().Add(time.Second)
			}
			g := NewGate(GateConfig{Authenticator: users})
			who, _ := g.Authenticate(t.Context(), Credentials{Password: "right"})
			ctx, stop := g.Watch(t.Context(), who)
			defer stop()
			users.failure.Store(&x.failure)
			time.Sleep(59 * time.Second) // virtual time, to just before the promised minute
			if IsRejection(context.Cause(ctx)) != x.ends {
				t.Errorf("%s: the cause is %v", name, context.Cause(ctx))
			}
		})
	}
}

// slowKeys accepts the password "right" and tokens of the key "known". Other tokens wait for the issuer's keys.
type slowKeys struct {
	oneUser
	fetchKeys func()
}

func (u *slowKeys) Authenticate(ctx context.Context, c Credentials) (*Caller, error) {
	if strings.HasPrefix(c.Token, "known.") {
		return &Caller{Principal: "User:a"}, nil
	}
	if c.Token != "" {
		u.fetchKeys()
	}
	return u.oneUser.Authenticate(ctx, c)
}

func TestUnknownKeysDoNotDelayValidCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetchKeys := func() { time.Sleep(time.Second) } // virtual time, in which the issuer responds
		g := NewGate(GateConfig{Authenticator: &slowKeys{fetchKeys: fetchKeys}})
		if _, err := g.Authenticate(t.Context(), Credentials{Token: "known.first"}); err != nil {
			t.Fatal(err)
		}
		var flood sync.WaitGroup
		defer flood.Wait()
		for i := range 30 {
			flood.Go(func() { _, _ = g.Authenticate(t.Context(), Credentials{Token: strconv.Itoa(i) + ".forged"}) })
		}
		synctest.Wait()
		for _, c := range []Credentials{{Token: "known.second"}, {User: "a", Password: "right"}} {
			begun := time.Now()
			if _, err := g.Authenticate(t.Context(), c); err != nil || time.Since(begun) > 0 {
				t.Errorf("token %q, user %q: %v after %v", c.Token, c.User, err, time.Since(begun))
			}
		}
	})
}
