package tokens

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"weir/internal/text/textfile"
	"weir/internal/text/weburl"
	"weir/security"
)

const (
	endpointURL = "sasl.oauthbearer.token.endpoint.url"
	maxFetch    = time.Minute      // limit for all attempts to get a token
	maxAnswer   = 1 << 20          // bytes
	usualWait   = 10 * time.Second // to connect, and for the answer; Kafka has no limit
)

// endpoint returns the URL of the OAuth server, or of the file with the token.
func (r reader) endpoint() (*url.URL, error) {
	text := r.text(endpointURL, "")
	if text == "" {
		return nil, fmt.Errorf("%s is not set: set it to the URL of the OAuth server, or of a file with "+
			"a token", endpointURL)
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "file" {
		if u, err = weburl.Parse(text); err != nil {
			return nil, fmt.Errorf("%s: %w", endpointURL, err)
		}
	}
	return u, r.checkAllowed(AllowedURLs, endpointURL, text)
}

// file returns a function that reads a token from a file.
func (r reader) file(u *url.URL) (fetch, error) {
	path, err := weburl.FilePath(u)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", endpointURL, err)
	}
	if err := checkFile(endpointURL, path); err != nil {
		return nil, err
	}
	return func(context.Context) (string, error) { return textfile.ReadSecret(path) }, nil
}

func checkFile(setting, path string) error {
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		err = fmt.Errorf("%s is a directory", path)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", setting, err)
	}
	return nil
}

// path returns the absolute path of the file in a setting, or "" if it is not set.
func (r reader) path(setting string) (string, error) {
	name := r.text(setting, "")
	if name == "" {
		return "", nil
	}
	path, err := filepath.Abs(name)
	if err != nil {
		return "", fmt.Errorf("%s: %w", setting, err)
	}
	if err := checkFile(setting, path); err != nil {
		return "", err
	}
	return path, r.checkAllowed(AllowedFiles, setting, path)
}

// endpoint sends requests to an OAuth server.
type endpoint struct {
	url      string
	client   *http.Client
	request  func() (*request, error)
	backoff  time.Duration
	attempts time.Duration // no further attempt begins after this time
}

// request is what a client sends to an OAuth server.
type request struct {
	body          string
	authorization string // a header; "" for none
}

// http returns a function that requests tokens from an OAuth server. makeRequest reads the settings
// of one kind of request.
func (r reader) http(u *url.URL, makeRequest func() (func() (*request, error), error)) (fetch, error) {
	e := &endpoint{url: u.String()}
	var err error
	if e.request, err = makeRequest(); err != nil {
		return nil, err
	}
	var connect, read time.Duration
	for _, s := range []struct {
		name      string
		to        *time.Duration
		otherwise time.Duration
	}{
		{"sasl.login.connect.timeout.ms", &connect, usualWait},
		{"sasl.login.read.timeout.ms", &read, usualWait},
		{"sasl.login.retry.backoff.ms", &e.backoff, 100 * time.Millisecond},
		{"sasl.login.retry.backoff.max.ms", &e.attempts, 10 * time.Second},
	} {
		if *s.to, err = r.millis(s.name, s.otherwise); err != nil {
			return nil, err
		}
	}
	transport := &http.Transport{
		Proxy:                 weburl.FindProxy,
		DialContext:           (&net.Dialer{Timeout: connect}).DialContext,
		TLSHandshakeTimeout:   connect,
		ResponseHeaderTimeout: read,
		DisableKeepAlives:     true, // the next token is hours away
	}
	if u.Scheme == "https" {
		ssl, err := security.NewSSL(func(name string) (string, bool) {
			v, ok := r.Module.Options[name]
			return v, ok
		})
		if err != nil {
			return nil, fmt.Errorf("options of the login module for OAUTHBEARER: %w", err)
		}
		transport.TLSClientConfig = ssl.Client(u.Hostname())
	}
	e.client = &http.Client{
		Transport: transport,
		// A redirect could take the client's secret to a host that the operator did not name.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return e.fetch, nil
}

func (r reader) millis(name string, otherwise time.Duration) (time.Duration, error) {
	text := r.text(name, "")
	if text == "" {
		return otherwise, nil
	}
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil || ms < 0 || ms > math.MaxInt32 {
		return 0, fmt.Errorf("%s=%s is not a number of milliseconds", name, text)
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// finalError is an answer that would be the same after another attempt.
type finalError struct{ error }

// fetch requests a token. If the OAuth server does not answer, fetch tries again. As in Kafka, the
// error is that of the first attempt.
//
// The error keeps only its text, because callers would otherwise take it for an error of their own
// connection, and connect again.
func (e *endpoint) fetch(ctx context.Context) (string, error) {
	end := time.Now().Add(e.attempts)
	var first error
	for wait := e.backoff; ; wait *= 2 {
		token, err := e.try(ctx)
		if err == nil {
			return token, nil
		}
		if first == nil {
			first = err
		}
		var final *finalError
		left := time.Until(end)
		if errors.As(err, &final) || left <= 0 || wait <= 0 || ctx.Err() != nil {
			//nolint:errorlint // only the text: see above
			return "", fmt.Errorf("cannot get a bearer token from %s: %v", redacted(e.url), first)
		}
		timer := time.NewTimer(min(wait, left))
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
		}
	}
}

func redacted(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return "the OAuth server"
	}
	u.RawQuery = ""
	return weburl.Redact(u.String())
}

func (e *endpoint) try(ctx context.Context) (string, error) {
	sent, err := e.request()
	if err != nil {
		return "", &finalError{err}
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url, strings.NewReader(sent.body))
	if err != nil {
		return "", &finalError{err}
	}
	q.Header.Set("Accept", "application/json")
	q.Header.Set("Cache-Control", "no-cache")
	q.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if sent.authorization != "" {
		q.Header.Set("Authorization", sent.authorization)
	}
	r, err := e.client.Do(q)
	if err != nil {
		var detail *url.Error
		if errors.As(err, &detail) {
			err = detail.Err // without the URL, which may have a password
		}
		return "", err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxAnswer))
	if err != nil {
		return "", err
	}
	if r.StatusCode == http.StatusOK || r.StatusCode == http.StatusCreated {
		return readToken(body)
	}
	err = fmt.Errorf("the server responded with status %s%s", r.Status, explanation(body))
	if isFinal(r.StatusCode) {
		return "", &finalError{err}
	}
	return "", err
}

// isFinal reports whether another attempt would get the same status. As in Kafka, a server that is
// overloaded or has failed is asked again.
func isFinal(status int) bool {
	switch status {
	case http.StatusRequestTimeout:
		return false
	case http.StatusNotImplemented, http.StatusHTTPVersionNotSupported:
		return true
	}
	return status <= http.StatusUnsupportedMediaType
}

// explanation returns the error in an answer of an OAuth server (RFC 6749, section 5.2), which has
// no secrets. Other answers are left out.
func explanation(body []byte) string {
	var e struct {
		Error       any    `json:"error"`
		Description string `json:"error_description"`
		Code        any    `json:"errorCode"`
		Summary     string `json:"errorSummary"`
	}
	if json.Unmarshal(body, &e) != nil {
		return ""
	}
	if e.Error == nil {
		e.Error, e.Description = e.Code, e.Summary
	}
	if e.Error == nil {
		return ""
	}
	text := fmt.Sprint(e.Error)
	if e.Description != "" {
		text += ": " + e.Description
	}
	return fmt.Sprintf(" (%.300q)", text)
}

// readToken returns the token in a successful answer.
func readToken(body []byte) (string, error) {
	var all map[string]any
	if err := json.Unmarshal(body, &all); err != nil {
		return "", &finalError{errors.New("the server's response is not a JSON object")}
	}
	for _, name := range []string{"access_token", "id_token"} {
		if token, _ := all[name].(string); strings.TrimSpace(token) != "" {
			return strings.TrimSpace(token), nil
		}
	}
	return "", &finalError{errors.New("the server's response has no access_token")}
}
