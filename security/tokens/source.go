package tokens

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// Source has the current token of a client. It is safe for concurrent use.
//
// A Source has no goroutine of its own: it looks for a new token when a connection logs in after
// the time to refresh. Connections log in again before their token expires, so each gets a new
// token in time.
type Source struct {
	fetch      fetch
	extensions map[string]string
	subClaim   string // "": the tokens are not checked
	rules      refreshRules
	log        *slog.Logger
	now        func() time.Time

	mu      sync.Mutex
	current *token
	ongoing *attempt // nil if no token is being fetched
	failed  error    // why the last attempt failed; nil if it did not
	retryAt time.Time
}

// token is a token with its times.
type token struct {
	text      string
	expires   time.Time
	refreshAt time.Time
}

// attempt is a request for a token that several connections may wait for.
type attempt struct {
	done  chan struct{}
	token *token
	err   error
}

const (
	// firstRetry is how long a failure is remembered while there is no valid token. So a server
	// that refuses the client is not asked again for each connection.
	firstRetry = time.Second
	// laterRetry is the same while the old token is still valid, as in Kafka.
	laterRetry = 10 * time.Second
	// refreshWait is how long a connection waits for a new token while the old one is still valid.
	refreshWait = 2 * time.Second
)

// Extensions returns the SASL extensions that the client sends with each token.
func (s *Source) Extensions() map[string]string { return s.extensions }

// Token returns a valid token. If it has to be fetched, Token waits for it until ctx is done.
func (s *Source) Token(ctx context.Context) (string, error) {
	s.mu.Lock()
	now := s.now()
	old := s.current
	isValid := old != nil && now.Before(old.expires)
	switch {
	case isValid && (now.Before(old.refreshAt) || now.Before(s.retryAt)):
		s.mu.Unlock()
		return old.text, nil
	case !isValid && s.failed != nil && now.Before(s.retryAt):
		defer s.mu.Unlock()
		return "", s.failed
	}
	a := s.ongoing
	if a == nil {
		a = &attempt{done: make(chan struct{})}
		s.ongoing = a
		go s.run(a, isValid)
	}
	s.mu.Unlock()
	var late <-chan time.Time
	if isValid {
		timer := time.NewTimer(refreshWait)
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-a.done:
		if a.err != nil && !isValid {
			return "", a.err
		}
		if a.err == nil {
			return a.token.text, nil
		}
	case <-late:
	case <-ctx.Done():
		if !isValid {
			return "", fmt.Errorf("timed out waiting for a bearer token: %w", context.Cause(ctx))
		}
	}
	return old.text, nil
}

// run fetches a token. It ends even if no connection waits for it any more.
func (s *Source) run(a *attempt, hasValid bool) {
	ctx, cancel := context.WithTimeout(context.Background(), maxFetch)
	defer cancel()
	text, err := s.fetch(ctx)
	if err == nil {
		a.token, err = s.read(text)
	}
	a.err = err
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ongoing = nil
	if err == nil {
		s.current = a.token
	} else if hasValid {
		s.retryAt = s.now().Add(laterRetry)
	} else {
		s.retryAt = s.now().Add(firstRetry)
	}
	// The same reason is logged once, until a token arrives.
	if err != nil && hasValid && (s.failed == nil || s.failed.Error() != err.Error()) {
		s.log.Warn("cannot refresh the bearer token; the old one stays in use", "error", err.Error())
	}
	s.failed = err
	close(a.done)
}

// read finds out when a token expires.
func (s *Source) read(text string) (*token, error) {
	c, err := parseClaims(text)
	if err != nil {
		return nil, err
	}
	if s.subClaim != "" {
		if err := c.check(s.subClaim); err != nil {
			return nil, err
		}
	}
	t := &token{text: text, expires: c.time("exp")}
	if t.expires.IsZero() {
		return nil, errors.New("the bearer token has no expiration time")
	}
	t.refreshAt = s.rules.refreshTime(s.now(), c.time("iat"), t.expires)
	return t, nil
}
