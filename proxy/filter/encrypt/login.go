package encrypt

import (
	"context"
	"crypto/subtle"
	"log/slog"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"weir/internal/text/textfile"
)

const (
	loginTimeout = 20 * time.Second
	// renewalWait is how long a call waits for the next token while the current one is valid.
	renewalWait = time.Second
	// freshFor is how long an authentication counts as fresh. Many revoked keys thus cost one token.
	freshFor = 10 * time.Second
	// vouchFor is how often a denied key may cost a token if the service does not tell a denied key
	// from an invalid token.
	vouchFor = 5 * time.Minute
)

// token authenticates requests to a key service.
type token struct {
	text     string
	aws      aws.Credentials // instead of text
	lifetime time.Duration   // 0 if it does not expire

	obtained     time.Time
	vouchedUntil time.Time // guarded by session.mu; see vouchesFor
}

// hasUsed reports whether a percentage of the token's lifetime has passed.
func (t *token) hasUsed(percent time.Duration) bool {
	return t.lifetime > 0 && time.Since(t.obtained) >= t.lifetime/100*percent
}

// obtainFunc authenticates and returns a token. secret is the content of login.secretFile.
type obtainFunc func(ctx context.Context, secret string) (*token, error)

// login caches the token for a key service, and renews it before it expires. A token is given up
// only for a newer one, or when the service rejects it.
type login struct {
	id         string // equal for two configurations with the same credentials; "" if unknown
	secretFile string // optional; read for each authentication
	obtain     obtainFunc
	isStatic   bool // the token is configured, so there is nothing to cache or to renew
	log        *slog.Logger
	*session
}

// session is the state of a login. It outlives reloads.
type session struct {
	mu      sync.Mutex
	current *token
	pending *future[*token]
	failure backoff
	secret  string // of the last attempt. A different one is tried without a pause.
}

// get returns a token, and whether it was obtained for this caller.
func (l *login) get() (t *token, isNew bool, err error) {
	if l.isStatic {
		secret, err := l.readSecret()
		if err == nil {
			t, err = l.obtain(context.Background(), secret)
		}
		return t, true, err
	}
	t = l.cached()
	if t != nil && !t.hasUsed(80) {
		return t, false, nil
	}
	var timeout <-chan time.Time
	if t != nil && !t.hasUsed(100) {
		timeout = time.After(renewalWait)
	}
	next := l.start(t)
	select {
	case <-next.done:
		if next.err == nil || t == nil {
			return next.value, true, next.err
		}
	case <-timeout:
	}
	return t, false, nil
}

// replace returns a token that is newer than old.
func (l *login) replace(old *token) (*token, error) {
	next := l.start(old)
	<-next.done
	return next.value, next.err
}

// refresh makes sure that the next calls use a fresh authentication.
func (l *login) refresh() error {
	t := l.cached()
	if l.isStatic || t != nil && time.Since(t.obtained) < freshFor {
		return nil
	}
	_, err := l.replace(t)
	return err
}

func (l *login) cached() *token {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// isUnused reports whether the session has nothing to lose.
func (l *login) isUnused() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current == nil && l.pending == nil && l.failure.err == nil
}

// discard forgets a token that the service has rejected.
func (l *login) discard(t *token) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current == t {
		l.current = nil
	}
}

// vouchesFor reports whether a token counts as valid after the verdict tokenOrKey: it does if it got
// that verdict when it was new, a short time ago.
func (l *login) vouchesFor(t *token, isNew bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isNew {
		t.vouchedUntil = time.Now().Add(vouchFor)
	}
	return time.Now().Before(t.vouchedUntil)
}

// start begins to obtain the successor of old, unless another caller has done so.
func (l *login) start(old *token) *future[*token] {
	secret, err := l.readSecret()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.current != nil && l.current != old:
		return resolved(l.current, nil)
	case l.pending != nil:
		return l.pending
	case err != nil:
		l.fail(err)
		return resolved[*token](nil, err)
	case subtle.ConstantTimeCompare([]byte(secret), []byte(l.secret)) == 0:
		l.secret, l.failure = secret, backoff{}
	}
	if err := l.failure.check(); err != nil {
		return resolved[*token](nil, err)
	}
	l.pending = newFuture[*token]()
	go l.authenticate(secret)
	return l.pending
}

// authenticate resolves l.pending.
func (l *login) authenticate(secret string) {
	ctx, cancel := context.WithTimeout(context.Background(), loginTimeout)
	defer cancel()
	began := time.Now()
	t, err := l.obtain(ctx, secret)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.fail(err)
	} else {
		t.obtained = began
		l.current, l.failure = t, backoff{}
	}
	l.pending.resolve(t, err)
	l.pending = nil
}

// fail records a failed authentication. While there is a token, no call fails because of it, so it
// is logged here. The caller holds l.mu.
func (l *login) fail(err error) {
	if l.current != nil && l.failure.err == nil {
		l.log.Warn("encrypt: cannot renew the token for the key service; the current one stays in use", "err", err)
	}
	l.failure.fail(err)
}

func (l *login) readSecret() (string, error) {
	if l.secretFile == "" {
		return "", nil
	}
	return textfile.ReadSecret(l.secretFile)
}
