package console

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"sync"
	"time"

	"weir/security/web"
)

const (
	idleSession  = time.Hour // without a request or an open stream
	userSessions = 50
	maxSessions  = 2000
)

// Why sessions and their streams end.
var (
	errLoggedOut = &failure{http.StatusUnauthorized, "You have logged out."}
	errEnded     = &failure{http.StatusUnauthorized, "Your session has ended. Log in again."}
	errDisplaced = &failure{http.StatusUnauthorized, "Your user has too many sessions, and this was the oldest. Log in again."}
	errExpired   = &failure{http.StatusUnauthorized, "Your credentials have expired. Log in again."}
	errRevoked   = &failure{http.StatusUnauthorized, "Your credentials are no longer valid. Log in again."}

	errProviderEnded = &failure{http.StatusUnauthorized, "Your session at the identity provider has ended. Log in again."}
	errNotRenewed    = &failure{http.StatusServiceUnavailable,
		"Your token has expired, and the console cannot renew it yet. Try again in a minute. The console's log has the reason."}
	errChanged = &failure{http.StatusUnauthorized, "Your groups or roles have changed. Load the page again."}
)

// sessions remember the credentials of users who have logged in. A session grants nothing by itself:
// each request authenticates its credentials again.
type sessions struct {
	cookie string // browsers send cookies to all ports of a host, so the name tells consoles apart
	gate   *web.Gate

	lock sync.Mutex
	all  map[string]*session // by secret
	uses int64
}

// A session whose credentials were revoked stays without them, so that the next page can say why.
type session struct {
	secret, user string
	ctx          context.Context // its cause is a *failure
	end          context.CancelCauseFunc
	idle         *time.Timer
	isRenewable  bool // it outlives its token: see renewal

	// Guarded by sessions.lock.
	caller  *web.Caller   // at the login or the last renewal; nil after the end
	renewed chan struct{} // closed and replaced when a renewal replaces caller
	lastUse int64
}

func newSessions(console string, gate *web.Gate) *sessions {
	h := sha256.Sum256([]byte(console))
	return &sessions{cookie: "weir-" + hex.EncodeToString(h[:4]), gate: gate, all: map[string]*session{}}
}

// secretOf returns the value of a request's session cookie, or "".
func (s *sessions) secretOf(r *http.Request) string {
	if c, err := r.Cookie(s.cookie); err == nil {
		return c.Value
	}
	return ""
}

// use returns a session and who has logged in to it, or why it has ended.
func (s *sessions) use(secret string) (*session, *web.Caller, error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	found := s.all[secret]
	if found == nil {
		return nil, nil, errEnded
	}
	if err := context.Cause(found.ctx); err != nil {
		return nil, nil, err
	}
	found.idle.Reset(idleSession)
	s.uses++
	found.lastUse = s.uses
	return found, found.caller, nil
}

// add returns a new session. The browser sends its secret from now on.
func (s *sessions) add(c *web.Caller, isRenewable bool) *session {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.makePlace(c.User)
	s.uses++
	added := &session{secret: rand.Text(), user: c.User, caller: c, lastUse: s.uses,
		isRenewable: isRenewable, renewed: make(chan struct{})}
	added.ctx, added.end = context.WithCancelCause(context.Background())
	added.idle = time.AfterFunc(idleSession, func() { s.remove(added.secret, errEnded) })
	watched, stop := added.ctx, func() {}
	if !isRenewable {
		watched, stop = s.gate.Watch(added.ctx, c)
	}
	context.AfterFunc(watched, func() {
		stop()
		added.end(whyRejected(c)) // keeps an earlier cause
		s.lock.Lock()
		defer s.lock.Unlock()
		added.caller = nil
	})
	s.all[added.secret] = added
	return added
}

// renew replaces the credentials of a session, unless it has ended.
func (s *sessions) renew(x *session, c *web.Caller) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if x.ctx.Err() == nil {
		close(x.renewed)
		x.caller, x.renewed = c, make(chan struct{})
	}
}

// newestToken returns a session's token, and a channel that is closed when it has a newer one. Both are
// zero if there will be none. x may be nil.
func (s *sessions) newestToken(x *session) (token string, renewed <-chan struct{}) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if x == nil || !x.isRenewable || x.caller == nil {
		return "", nil
	}
	return x.caller.Credentials.Token, x.renewed
}

// whyRejected explains why the gate no longer accepts a caller.
func whyRejected(c *web.Caller) error {
	if c.HasExpired() {
		return errExpired
	}
	return errRevoked
}

// makePlace ends the least recently used session of a user who is at the limit. If the console is at
// its limit, the user with the most sessions loses one.
func (s *sessions) makePlace(user string) {
	counts := map[string]int{}
	for _, other := range s.all {
		counts[other.user]++
	}
	if counts[user] < userSessions && len(s.all) < maxSessions {
		return
	}
	for other, n := range counts {
		if n > counts[user] {
			user = other
		}
	}
	var oldest *session
	for _, other := range s.all {
		if other.user == user && (oldest == nil || other.lastUse < oldest.lastUse) {
			oldest = other
		}
	}
	s.removeLocked(oldest, errDisplaced)
}

func (s *sessions) remove(secret string, why error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.removeLocked(s.all[secret], why)
}

func (s *sessions) removeLocked(found *session, why error) {
	if found != nil {
		delete(s.all, found.secret)
		found.idle.Stop()
		found.end(why)
	}
}

func (s *sessions) close() {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, found := range s.all {
		s.removeLocked(found, errEnded)
	}
}
