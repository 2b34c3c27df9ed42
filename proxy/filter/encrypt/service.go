package encrypt

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// callTimeout limits an HTTP request to a key service. It does not depend on the Kafka request that
// needs the key: that one stops waiting earlier, and its retry finds the result.
const callTimeout = 10 * time.Second

// service is what the clients of all key services share: authentication, timeouts and back-off. A
// client adds its requests, and the meaning of its errors. It is safe for concurrent use.
type service struct {
	name  string // the key in the configuration, such as vault
	keyID string // equal for two configurations if they name the same keys of the same service
	// client reaches the service, and local the metadata service of the machine.
	client, local *http.Client
	login         login
	// classify explains a response with a status of 400 or above.
	classify func(r response, t *token) (v verdict, why string)
	warnings []string // about settings that are not supported

	mu      sync.Mutex
	failure backoff
	// brokenKey got the last failure, if that was a 5xx. If it also got the one before, the pause
	// applies only to this key.
	brokenKey  string
	isKeyPause bool
}

// verdict is what an error response means.
type verdict int

const (
	// keyFailed is an error for one key that says nothing about the key's state. The response may
	// be from a load balancer, for example.
	keyFailed     verdict = iota
	keyRevoked            // the key is deleted, disabled or denied
	inputRejected         // the key cannot process this input, now or later
	tokenRejected
	tokenOrKey  // tokenRejected or keyRevoked: the service does not tell which
	unavailable // calls for all keys would fail
)

// keyError is an error that concerns one key, and not the service.
type keyError struct {
	error
	verdict verdict // keyFailed, keyRevoked or inputRejected
}

// requestFunc returns a request that carries a token.
type requestFunc func(ctx context.Context, t *token) (*http.Request, error)

func newService(name string, classify func(response, *token) (verdict, string)) *service {
	return &service{
		name: name, classify: classify, client: newClient(), local: newLocalClient(),
		login: login{session: &session{}},
	}
}

// remote implements keySource for the sources that embed a service.
func (s *service) remote() *service { return s }

// succeed takes over the back-off of the same service in an earlier configuration, and its token if
// the credentials are the same.
func (s *service) succeed(old *service) {
	if s.login.id != "" && s.login.id == old.login.id && s.login.isUnused() {
		s.login.session = old.login.session
	}
	old.mu.Lock()
	defer old.mu.Unlock()
	if old.failure.until.After(s.failure.until) {
		s.failure, s.brokenKey, s.isKeyPause = old.failure, old.brokenKey, old.isKeyPause
	}
}

// checkPause returns the last error if calls for a key must pause.
func (s *service) checkPause(key string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isKeyPause && key != s.brokenKey {
		return nil
	}
	return s.failure.check()
}

// call sends a request about a key, and decodes the response into result. No error repeats a token
// or a data key. Only a *keyError names the key, so that an outage has one text for all topics.
func (s *service) call(key string, newRequest requestFunc, result any) error {
	if err := s.checkPause(key); err != nil {
		return err
	}
	t, isNew, err := s.login.get()
	for ; err == nil; isNew = true {
		r, sendErr := s.send(newRequest, t)
		if sendErr != nil {
			return s.record(fmt.Errorf("%s: %w", s.name, sendErr), "")
		}
		if r.status == http.StatusOK {
			if json.Unmarshal(r.body, result) != nil {
				return s.record(fmt.Errorf("%s: the response is not from this kind of key service", s.name), "")
			}
			return s.record(nil, "")
		}
		v, why := s.judge(r, t, isNew)
		switch {
		case v == keyFailed || v == keyRevoked || v == inputRejected:
			_ = s.record(nil, "") // the service works
			return &keyError{fmt.Errorf("%s: status %d for the key %s: %s", s.name, r.status, key, why), v}
		case v == unavailable || isNew:
			failure := &retryLater{fmt.Errorf("%s: status %d: %s", s.name, r.status, why), r.retryAfter}
			if r.status >= 500 && r.retryAfter == 0 {
				return s.record(failure, key)
			}
			return s.record(failure, "")
		}
		t, err = s.login.replace(t)
	}
	return fmt.Errorf("%s: %w", s.name, err) // the login has its own back-off
}

// judge returns the verdict on an error response. isNew tells whether the token was obtained for
// this call.
func (s *service) judge(r response, t *token, isNew bool) (verdict, string) {
	v, why := s.classify(r, t)
	switch {
	case r.status < 400 || r.status >= 500 || r.status == http.StatusTooManyRequests ||
		r.status == http.StatusRequestTimeout:
		v = unavailable
	case r.status == http.StatusUnauthorized || v == tokenRejected:
		v = tokenRejected
		s.login.discard(t)
	case v == tokenOrKey && s.login.isStatic:
		v = keyFailed // the token may have expired, and there is no other to try
	case v == tokenOrKey && s.login.vouchesFor(t, isNew):
		v = keyRevoked
	}
	return v, firstLine(why)
}

// send makes one HTTP request.
func (s *service) send(newRequest requestFunc, t *token) (response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	q, err := newRequest(ctx, t)
	if err != nil {
		return response{}, err
	}
	return exchangeJSON(s.client, q)
}

// record updates the back-off with the result of a call, and returns err. A success does not end a
// pause that a concurrent call has started. brokenKey is the key of the call if it may be the cause.
func (s *service) record(err error, brokenKey string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		isCommon := s.failure.check() != nil && !s.isKeyPause // that pause is not narrowed
		s.isKeyPause = brokenKey != "" && brokenKey == s.brokenKey && !isCommon
		s.brokenKey = brokenKey
		s.failure.fail(err)
	} else if s.failure.check() == nil {
		s.failure = backoff{}
	}
	return err
}

// bearerRequest returns a requestFunc for a JSON body and an OAuth token.
func bearerRequest(to string, body any) requestFunc {
	return func(ctx context.Context, t *token) (*http.Request, error) {
		q, err := newJSONRequest(ctx, to, body)
		if err == nil {
			q.Header.Set("Authorization", "Bearer "+t.text)
		}
		return q, err
	}
}
