package oauth

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"weir/internal/sys/steady"
	"weir/internal/text/weburl"
)

// Keys has the public keys of a token issuer. It is safe for concurrent use.
type Keys interface {
	// Find returns the keys with an id. If the token has no key id, pass "" to get all keys. For an
	// unknown id, it may wait a few seconds for the issuer's current keys.
	Find(id string) []jose.JSONWebKey
	// Close stops the updates of the keys.
	Close()
}

const (
	maxKeySet    = 1 << 20 // bytes of a set of keys
	maxKeys      = 100
	keyTimeout   = 20 * time.Second // limit for one request, as in Kafka
	askAgain     = time.Minute      // pause between requests for an unknown key id, as in Kafka
	askPause     = time.Second      // pause between requests for different unknown key ids
	askTimeout   = 5 * time.Second  // how long a token with an unknown key id waits for the keys
	maxKeyID     = 1000             // bytes of an unknown key id that causes a request, as in Kafka
	maxAsked     = 1000             // unknown key ids that are remembered
	minRSABytes  = 256              // minimum size of a modulus, as in jose4j
	patientLimit = 5 * time.Second  // limit for the first request if Source.Patient is set
	minRequests  = 4                // requests until the issuer counts as down, as in Kafka
)

// Source says where the keys of a token issuer are.
type Source struct {
	// Get looks up sasl.oauthbearer.jwks.endpoint.url, which is a file:, http: or https: URL, and
	// the settings that say how often to read it.
	Get Setting
	// TLS returns the TLS configuration for the host of an https: URL. nil uses the defaults.
	TLS func(host string) *tls.Config
	// Patient lets OpenKeys return without keys if the issuer does not answer soon. They arrive
	// later. Until then, the keys are those of Known, which may be nil.
	Patient bool
	Known   Keys
	// Log gets a warning when the keys cannot be read, and when some of them cannot be used.
	Log *slog.Logger
}

// OpenKeys reads the keys of a token issuer, and keeps them up to date until Close. If a later
// attempt to read them fails, the old keys stay in use.
//
// As in Kafka, an issuer that does not answer is asked several times before OpenKeys fails. ctx
// ends these attempts.
func OpenKeys(ctx context.Context, from Source) (Keys, error) {
	const setting = "sasl.oauthbearer.jwks.endpoint.url"
	text, _ := from.Get(setting)
	u, err := parseLocation(strings.TrimSpace(text))
	if err != nil {
		return nil, fmt.Errorf("%s=%q: %w", setting, weburl.Redact(text), err)
	}
	every, err := readIntervals(from.Get)
	if err != nil {
		return nil, err
	}
	s := &keySet{log: from.Log, quit: make(chan struct{}), wake: make(chan struct{}, 1)}
	if u.Scheme == "file" {
		if s.file, err = weburl.FilePath(u); err != nil {
			return nil, fmt.Errorf("%s=%q: %w", setting, weburl.Redact(text), err)
		}
		if err := s.read(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", setting, err)
		}
		return s, nil
	}
	s.url = u.String()
	transport := &http.Transport{
		Proxy:             weburl.FindProxy,
		MaxIdleConns:      1,
		IdleConnTimeout:   askAgain,
		ForceAttemptHTTP2: true,
	}
	if from.TLS != nil {
		transport.TLSClientConfig = from.TLS(u.Hostname())
	}
	s.client = &http.Client{
		Timeout:   keyTimeout,
		Transport: transport,
		// Any other redirect could lead to a host that the operator did not name.
		CheckRedirect: func(r *http.Request, earlier []*http.Request) error {
			if r.URL.Scheme != u.Scheme || !strings.EqualFold(r.URL.Host, u.Host) || len(earlier) > 5 {
				return http.ErrUseLastResponse
			}
			return nil
		},
	}
	if from.Patient {
		s.readSoon(ctx, from.Known)
	} else if err := s.readFirst(ctx, every); err != nil {
		s.client.CloseIdleConnections()
		return nil, fmt.Errorf("%s: %w", setting, err)
	}
	s.done.Add(1)
	go s.keepFresh(every)
	return s, nil
}

// intervals are the pauses between the requests to an issuer.
type intervals struct{ refresh, retry, retryMax time.Duration }

func readIntervals(get Setting) (intervals, error) {
	every := intervals{time.Hour, 100 * time.Millisecond, 10 * time.Second}
	for name, to := range map[string]*time.Duration{
		"sasl.oauthbearer.jwks.endpoint.refresh.ms":           &every.refresh,
		"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms":     &every.retry,
		"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": &every.retryMax,
	} {
		if s, ok := get(name); ok {
			ms, err := strconv.ParseInt(s, 10, 64)
			if err != nil || ms < 1 || ms > 1<<40 {
				return every, fmt.Errorf("%s=%s is not a number of milliseconds", name, s)
			}
			*to = time.Duration(ms) * time.Millisecond
		}
	}
	every.retryMax = max(every.retry, every.retryMax)
	return every, nil
}

// keySet implements Keys. It reads a file again when the file has changed. It reads a URL again
// from time to time, and when a token has an unknown key id.
//
//  1. A token with an unknown key id waits for a request that begins after the id was first seen, so the
//     first token of a new key is valid. Differs from Kafka, which rejects that token.
//  2. Anybody can send such tokens. Together they cause at most one request in askPause, and each id
//     causes at most one in askAgain.
type keySet struct {
	file, url string
	client    *http.Client
	log       *slog.Logger
	quit      chan struct{}
	wake      chan struct{}
	done      sync.WaitGroup
	closing   sync.Once

	mu      sync.Mutex
	keys    []jose.JSONWebKey // never changed, only replaced
	unusual []string          // what is wrong with the current keys; see report
	info    os.FileInfo       // of the file at the last attempt to read it
	asked   map[string]demand // by unknown key id
	next    chan struct{}     // closed when the next request has ended; nil if no token waits for it
}

// demand is the request that an unknown key id has caused.
type demand struct {
	at   time.Time
	done <-chan struct{}
}

// Close stops the goroutine that requests the keys.
func (s *keySet) Close() {
	s.closing.Do(func() { close(s.quit) })
	s.done.Wait()
}

// Find returns the keys with an id.
func (s *keySet) Find(id string) []jose.JSONWebKey {
	if s.file != "" {
		s.readChanged()
	}
	if found := s.known(id); len(found) > 0 || id == "" || s.file != "" || len(id) > maxKeyID {
		return found
	}
	select {
	case <-s.ask(id, time.Now()):
	case <-time.After(askTimeout):
	case <-s.quit:
	}
	return s.known(id)
}

func (s *keySet) known(id string) (found []jose.JSONWebKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == "" {
		return s.keys
	}
	for _, k := range s.keys {
		if k.KeyID == id {
			found = append(found, k)
		}
	}
	return found
}

// ask returns a channel that is closed when the request for an unknown key id has ended.
func (s *keySet) ask(id string, now time.Time) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if earlier := s.asked[id]; now.Sub(earlier.at) < askAgain {
		return earlier.done
	}
	if s.asked == nil || len(s.asked) >= maxAsked {
		s.asked = map[string]demand{}
	}
	if s.next == nil {
		s.next = make(chan struct{})
	}
	s.asked[id] = demand{now, s.next}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return s.next
}

// readForWaiting is read for all tokens that wait now. Later ones wait for the next call.
func (s *keySet) readForWaiting(ctx context.Context) error {
	s.mu.Lock()
	done := s.next
	s.next = nil
	select {
	case <-s.wake:
	default:
	}
	s.mu.Unlock()
	if done != nil {
		defer close(done)
	}
	return s.read(ctx)
}

func (s *keySet) readChanged() {
	info, err := os.Stat(s.file)
	s.mu.Lock()
	same := err != nil ||
		s.info != nil && os.SameFile(info, s.info) && info.ModTime().Equal(s.info.ModTime()) &&
			info.Size() == s.info.Size()
	s.mu.Unlock()
	if same {
		return
	}
	if err := s.read(context.Background()); err != nil {
		s.log.Warn(notUpdated, "error", err.Error())
	}
}

const notUpdated = "cannot refresh the token issuer's keys; the previous ones stay in use"

// readFirst requests the keys for the first time. If the issuer does not answer, readFirst tries
// again, because the issuer may start at the same time as the broker. A wrong answer is final.
func (s *keySet) readFirst(ctx context.Context, every intervals) error {
	started := time.Now()
	wait := every.retry
	for requests := 1; ; requests++ {
		err := s.read(ctx)
		var down *unavailableError
		if !errors.As(err, &down) || ctx.Err() != nil {
			return err
		}
		left := every.retryMax - time.Since(started)
		if left <= 0 && requests >= minRequests {
			return err
		}
		if requests == 1 {
			s.log.Warn("cannot fetch the token issuer's keys; retrying", "url",
				weburl.Redact(s.url), "error", err.Error())
		}
		timer := time.NewTimer(min(wait, max(left, every.retry)))
		select {
		case <-ctx.Done():
			timer.Stop()
			return err
		case <-timer.C:
		}
		wait *= 2
	}
}

// readSoon requests the keys for the first time. If that fails, the keys are the known ones, and
// keepFresh tries again at once.
func (s *keySet) readSoon(ctx context.Context, known Keys) {
	ctx, cancel := context.WithTimeout(ctx, patientLimit)
	defer cancel()
	err := s.read(ctx)
	if err == nil {
		return
	}
	if known != nil {
		s.keys = known.Find("")
	}
	if len(s.keys) == 0 {
		s.log.Error("cannot fetch the token issuer's keys, so clients cannot authenticate with its tokens yet",
			"url", weburl.Redact(s.url), "error", err.Error())
	}
	s.wake <- struct{}{}
}

// keepFresh requests the keys again and again until Close.
func (s *keySet) keepFresh(every intervals) {
	defer s.done.Done()
	defer s.client.CloseIdleConnections()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-s.quit:
			cancel()
		case <-ctx.Done():
		}
	}()
	wait, backoff := every.refresh, every.retry
	var woken time.Time
	for {
		timer := time.NewTimer(wait)
		select {
		case <-s.quit:
			timer.Stop()
			return
		case <-timer.C:
		case <-s.wake:
			timer.Stop()
			if steady.Sleep(ctx, askPause-min(askPause, time.Since(woken))) != nil {
				return
			}
			woken = time.Now()
		}
		if err := s.readForWaiting(ctx); err != nil {
			if ctx.Err() == nil {
				s.log.Warn(notUpdated, "error", err.Error())
			}
			wait, backoff = min(backoff, every.refresh), min(backoff*2, every.retryMax)
			continue
		}
		wait, backoff = every.refresh, every.retry
	}
}

// read reads the keys again. If it fails, the old keys stay in use.
func (s *keySet) read(ctx context.Context) error {
	data, err := s.load(ctx)
	if err != nil {
		return err
	}
	keys, unusual, err := parseKeys(data)
	if err != nil {
		return err
	}
	s.mu.Lock()
	old := s.unusual
	s.keys, s.unusual = keys, unusual
	s.mu.Unlock()
	for _, text := range unusual {
		if !slices.Contains(old, text) {
			s.log.Warn("the token issuer publishes unusual keys", "problem", text)
		}
	}
	return nil
}

func (s *keySet) load(ctx context.Context) ([]byte, error) {
	if s.file == "" {
		return s.fetch(ctx)
	}
	info, err := os.Stat(s.file)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.info = info
	s.mu.Unlock()
	return os.ReadFile(s.file)
}

// unavailableError means that the issuer gave no answer, or not the one that was asked for.
type unavailableError struct{ error }

func (e *unavailableError) Unwrap() error { return e.error }

func (s *keySet) fetch(ctx context.Context) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, nil)
	if err != nil {
		return nil, err
	}
	r, err := s.client.Do(q)
	if err != nil {
		return nil, &unavailableError{err}
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return nil, &unavailableError{fmt.Errorf("the server responded with status %s", r.Status)}
	}
	data, err := io.ReadAll(io.LimitReader(r.Body, maxKeySet+1))
	if err != nil {
		return nil, &unavailableError{err}
	}
	return data, nil
}
