package web

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/internal/net/handshake"
	"weir/internal/report/audit"
	"weir/internal/sys/steady"
)

const (
	// A revoked caller is noticed after at most validFor + RecheckInterval, which must stay below a
	// minute.
	validFor = 30 * time.Second
	// RecheckInterval is how often sessions and streams check their caller again.
	RecheckInterval = 10 * time.Second

	checkTimeout  = 20 * time.Second
	maxRemembered = 1000
)

// GateConfig configures a Gate.
type GateConfig struct {
	Authenticator
	Service      string        // in the audit log, such as "console"
	Realm        string        // of the challenge; "" stands for Kafka
	Audit        *audit.Log    // may be nil
	FailureDelay time.Duration // before invalid credentials are rejected
}

// Gate authenticates the callers of a service. It remembers valid credentials for a while, because
// HTTP clients send them with each request, and a check is expensive.
type Gate struct {
	GateConfig
	secret []byte
	// turns lets an address run one check at a time, so that a client that guesses passwords does not
	// delay the others.
	turns [64]chan struct{}
	// slowTurns are the turns of tokens with a header that no valid token has had. Anybody can send one
	// with an unknown key id, whose check waits for the issuer's keys.
	slowTurns [64]chan struct{}

	mu      sync.Mutex
	valid   map[digest]remembered
	headers map[digest]bool // of valid tokens
}

type digest [sha256.Size]byte

type remembered struct {
	caller *Caller
	until  time.Time
}

// NewGate returns a Gate.
func NewGate(c GateConfig) *Gate {
	g := &Gate{GateConfig: c, secret: []byte(rand.Text()), valid: map[digest]remembered{}, headers: map[digest]bool{}}
	for i := range g.turns {
		g.turns[i], g.slowTurns[i] = make(chan struct{}, 1), make(chan struct{}, 1)
	}
	return g
}

// Caller returns who has sent a request.
func (g *Gate) Caller(r *http.Request) (*Caller, error) {
	if c := InternalCaller(r); c != nil {
		return c, nil
	}
	return g.Authenticate(r.Context(), CredentialsOf(r))
}

// Authenticate checks credentials, and logs a rejection. A request without credentials is not logged:
// it is how browsers and many clients ask for the challenge.
func (g *Gate) Authenticate(ctx context.Context, c Credentials) (*Caller, error) {
	c.Service = g.Service
	key := g.digestOf(c)
	if found := g.find(key); found != nil {
		return found, nil
	}
	found, err := g.check(ctx, key, c)
	if r, ok := errors.AsType[*Rejection](err); ok && r.Reason != "" {
		e := audit.Event{Address: c.Address, Listener: g.Service, Service: g.Service, Reason: r.Reason}
		if c.User != "" {
			e.Principal = "User:" + c.User
		}
		g.Audit.AuthenticationFailed(e)
		_ = steady.Sleep(ctx, g.FailureDelay) // the client has left if it fails
	}
	return found, err
}

func (g *Gate) check(ctx context.Context, key digest, c Credentials) (*Caller, error) {
	ctx, cancel := handshake.WithTimeout(ctx, checkTimeout)
	defer cancel()
	turn := g.turnOf(c)
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("too many authentications are waiting: %w", ctx.Err())
	}
	if found := g.find(key); found != nil { // checked while this request waited
		return found, nil
	}
	until := time.Now().Add(validFor)
	found, err := g.Authenticator.Authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	// Validators tolerate clock skew, but Kafka serves no request after a token's expiry.
	if found.HasExpired() {
		return nil, g.Methods().Reject("the credentials of " + found.Principal + " have expired")
	}
	found.Credentials = c
	g.mu.Lock()
	defer g.mu.Unlock()
	for other := range g.valid { // in random order
		if len(g.valid) < maxRemembered {
			break
		}
		delete(g.valid, other)
	}
	g.valid[key] = remembered{found, until}
	if c.Token != "" && found.Principal != Anonymous { // otherwise nothing may have checked the token
		if len(g.headers) >= maxRemembered {
			clear(g.headers)
		}
		g.headers[headerOf(c.Token)] = true
	}
	return found, nil
}

func (g *Gate) turnOf(c Credentials) chan struct{} {
	i := crc32.ChecksumIEEE([]byte(c.Address)) % uint32(len(g.turns))
	if c.Token == "" {
		return g.turns[i]
	}
	header := headerOf(c.Token)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.headers[header] {
		return g.turns[i]
	}
	return g.slowTurns[i]
}

// headerOf identifies the header of a JWT, which has its key id.
func headerOf(token string) digest {
	header, _, _ := strings.Cut(token, ".")
	return sha256.Sum256([]byte(header))
}

// HasExpired reports whether the credentials have expired.
func (c *Caller) HasExpired() bool { return !c.Expires.IsZero() && !time.Now().Before(c.Expires) }

func (g *Gate) find(key digest) *Caller {
	g.mu.Lock()
	found := g.valid[key]
	g.mu.Unlock()
	if c := found.caller; time.Now().Before(found.until) && !c.HasExpired() && (c.IsStale == nil || !c.IsStale()) {
		return c
	}
	return nil
}

func (g *Gate) digestOf(c Credentials) digest {
	sum := hmac.New(sha256.New, g.secret)
	fmt.Fprintf(sum, "%q %q %q %t %t %d %s", c.Address, c.User, c.Password, c.Verified, c.Key != nil, len(c.Token), c.Token)
	for _, certificate := range c.Certificates {
		sum.Write(certificate.Raw) // DER includes its length
	}
	return digest(sum.Sum(nil))
}

// Watch returns a context that also ends when the caller's credentials are no longer valid. Its cause
// is then a *Rejection. A check that is impossible revokes nobody.
func (g *Gate) Watch(ctx context.Context, c *Caller) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	first := time.AfterFunc(RecheckInterval, func() { // most requests end before they need a goroutine
		for {
			if c.HasExpired() {
				cancel(&Rejection{Public: "the credentials have expired"})
			} else if _, err := g.Authenticate(ctx, c.Credentials); IsRejection(err) {
				cancel(err)
			}
			if steady.Sleep(ctx, RecheckInterval) != nil {
				return
			}
		}
	})
	return ctx, func() { first.Stop(); cancel(nil) }
}

// IsRejection reports whether an error is a *Rejection.
func IsRejection(err error) bool {
	_, ok := errors.AsType[*Rejection](err)
	return ok
}

// Challenge adds the WWW-Authenticate headers of a response with status 401.
func (g *Gate) Challenge(h http.Header) {
	m, realm := g.Methods(), strconv.Quote(cmp.Or(g.Realm, "Kafka"))
	if m.Password {
		h.Add("WWW-Authenticate", "Basic realm="+realm)
	}
	if m.Token {
		h.Add("WWW-Authenticate", "Bearer realm="+realm)
	}
}
