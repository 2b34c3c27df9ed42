package encrypt

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// maxAnswer bounds the size of an answer.
const maxAnswer = 1 << 20

// newClient returns a client that follows no redirects: they could take a secret to another host.
func newClient() *http.Client {
	return &http.Client{
		Transport:     http.DefaultTransport.(*http.Transport).Clone(),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// newLocalClient is newClient for the service of a machine in a cloud that gives the machine its
// tokens. No proxy can reach that service.
func newLocalClient() *http.Client {
	client := newClient()
	client.Transport.(*http.Transport).Proxy = nil
	return client
}

// trustOnly makes a client from newClient trust these certificates instead of the system's.
func trustOnly(client *http.Client, roots *x509.CertPool) {
	client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: roots}
}

// newJSONRequest returns a request with a value as its body.
func newJSONRequest(ctx context.Context, to string, value any) (*http.Request, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(text))
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}
	q.Header.Set("Content-Type", "application/json")
	return q, nil
}

// response is an HTTP response that was read.
type response struct {
	status     int
	body       []byte
	retryAfter time.Duration
}

// noToken returns the error for a response to an authentication that has no token.
func (r response) noToken(server, why string) *retryLater {
	err := fmt.Errorf("cannot get a token: %s responded with status %d: %s", server, r.status, firstLine(why))
	return &retryLater{err, r.retryAfter}
}

// exchangeJSON sends a request and reads the response.
func exchangeJSON(client *http.Client, q *http.Request) (response, error) {
	q.Header.Set("Accept", "application/json")
	r, err := client.Do(q)
	if err != nil {
		return response{}, stableError(q.URL.Host, err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, maxAnswer))
	if err != nil {
		return response{}, stableError(q.URL.Host, err)
	}
	return response{r.StatusCode, body, parseRetryAfter(r.Header.Get("Retry-After"))}, nil
}

// stableError returns an error without the local port and the path, which differ for each connection
// and key. The keyring logs an error again if its text has changed.
func stableError(host string, err error) error {
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		err = &net.OpError{Op: failed.Op, Net: failed.Net, Addr: failed.Addr, Err: failed.Err}
	} else if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	return fmt.Errorf("no response from %s: %w", host, err)
}

// firstLine returns the start of an explanation. Azure's go on with ids and times, which differ
// each time, and the keyring would log them again and again.
func firstLine(text string) string {
	text, _, _ = strings.Cut(strings.TrimSpace(text), "\n")
	text, _, _ = strings.Cut(text, " Trace ID:")
	text = strings.TrimSpace(text)
	return text[:min(len(text), 300)]
}
