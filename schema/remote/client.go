package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"weir/internal/text/repeats"
	"weir/internal/text/weburl"
)

// Config has the addresses of a registry, and the user for it.
type Config struct {
	URLs    []string      // addresses of one registry; if one does not respond, the next is tried, and used from then on
	User    string        // name:password, or ""
	Setting string        // names the setting of the user in errors; may be ""
	Timeout time.Duration // of a request to one address; 0 means none
	// Location, if set, replaces the address in errors.
	Location string
	// MaxConnections limits the connections to each address; 0 means no limit.
	MaxConnections int
	MaxResponse    int64             // in bytes; 0 means MaxSchema
	Transport      http.RoundTripper // sends the requests; nil connects to the addresses
	// Log gets the failures of the registry, at most one for each address in logInterval. It may be nil.
	Log *slog.Logger
}

const logInterval = time.Minute

// Check returns an error for an invalid URL.
func (c *Config) Check() error {
	for _, u := range c.URLs {
		if _, err := weburl.Parse(u); err != nil {
			return fmt.Errorf("invalid registry URL: %w", err)
		}
	}
	return nil
}

// Client sends requests to a registry. Several goroutines may use it.
type Client struct {
	config    Config
	http      *http.Client
	logged    *repeats.Filter // by address; shared with the clients of ForUser
	preferred *atomic.Int32   // the index of the address that has responded last; shared in the same way
	isForUser bool            // denials concern one user, and are no failures
}

// New returns a client. It connects for the first request.
func New(c Config) *Client {
	c.MaxResponse = cmp.Or(c.MaxResponse, MaxSchema)
	if c.Setting != "" && c.User == "" && SendsToken(c.Transport) {
		c.Setting = "bearer.auth.*"
	}
	if c.Transport == nil {
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.MaxConnsPerHost = c.MaxConnections
		transport.MaxIdleConnsPerHost = c.MaxConnections
		c.Transport = transport
	}
	return &Client{config: c, logged: new(repeats.Filter), preferred: new(atomic.Int32), http: &http.Client{
		Transport: c.Transport,
		Timeout:   c.Timeout,
		// A redirect must not send the user to an address that is not configured.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// ForUser returns a client of the same registry whose transport authenticates a user.
func (c *Client) ForUser(transport http.RoundTripper) *Client {
	config := c.config
	config.Transport, config.Setting = transport, ""
	user := New(config)
	user.logged, user.preferred, user.isForUser = c.logged, c.preferred, true
	return user
}

// request is a request to the registry.
type request struct {
	method, path string
	body         any   // becomes JSON, unless it is nil
	limit        int64 // of the response, in bytes
	result       any   // gets the response
	isOptional   bool  // the caller continues if the registry denies the request or does not know it
	// isProbe extends isOptional to the responses of a gateway in front of the registry. They become a Refusal.
	isProbe bool
}

// Refusal is the answer of a registry that does not do what a request asks for.
type Refusal struct {
	Status  int    `json:"-"`
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

// Error implements error.
func (r *Refusal) Error() string { return r.Message }

// IsNotFound reports whether a registry has answered that something does not exist.
func IsNotFound(err error) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Status == http.StatusNotFound
}

// IsForbidden reports whether a registry has denied a request.
func IsForbidden(err error) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Status == http.StatusForbidden
}

// IsUnknownID reports whether a registry has responded that it has no schema with an id. Unlike
// IsNotFound, it is false for the status 404 of a server that is not a registry.
func IsUnknownID(err error) bool {
	const schemaNotFound = 40403
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Code == schemaNotFound
}

// Unreachable is an error of the registry itself, not of one schema.
type Unreachable struct {
	Text   string
	status int // 0 without a response
}

// Error implements error.
func (u *Unreachable) Error() string { return u.Text }

func (c *Client) get(ctx context.Context, path string, result any) error {
	return c.call(ctx, http.MethodGet, path, nil, result)
}

func (c *Client) call(ctx context.Context, method, path string, body, result any) error {
	return c.send(ctx, request{method: method, path: path, body: body, limit: c.config.MaxResponse, result: result})
}

// getOptional is get for an optional request.
func (c *Client) getOptional(ctx context.Context, path string, result any) error {
	return c.send(ctx, request{method: http.MethodGet, path: path, limit: c.config.MaxResponse, result: result,
		isOptional: true})
}

// probe is get for a request with isProbe.
func (c *Client) probe(ctx context.Context, path string, result any) error {
	return c.send(ctx, request{method: http.MethodGet, path: path, limit: c.config.MaxResponse, result: result,
		isProbe: true})
}

// statusOf returns the HTTP status that has caused an error, or 0.
func statusOf(err error) int {
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		return refusal.Status
	}
	if unreachable, ok := errors.AsType[*Unreachable](err); ok {
		return unreachable.status
	}
	return 0
}

// isTransient reports whether a request may succeed later although nothing was changed.
func isTransient(err error) bool {
	status := statusOf(err)
	return err != nil && (status == 0 || status >= http.StatusInternalServerError && status != http.StatusNotImplemented ||
		status == http.StatusTooManyRequests || status == http.StatusRequestTimeout)
}

// isFailure reports whether an operator must know of an error. A registry's response about one schema
// or subject, such as that it does not exist, concerns only the caller.
func (c *Client) isFailure(q request, err error) bool {
	refusal, isRefusal := errors.AsType[*Refusal](err)
	switch status := statusOf(err); {
	case err == nil || isTransient(err):
		return err != nil
	case q.isProbe || q.isOptional && isRefusal:
		return false
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return !c.isForUser
	}
	return !isRefusal || refusal.Code == 0 || refusal.Code == http.StatusNotFound // the code for an unknown path
}

// send sends a request to the first address of the registry that responds, beginning with the one that did last.
func (c *Client) send(ctx context.Context, q request) (err error) {
	err = &Unreachable{Text: "the schema registry has no address"}
	var declined error  // a gateway's response to a probe, which counts unless another address serves it
	var responded error // says more than another address's silence
	first := int(c.preferred.Load())
	for i := range c.config.URLs {
		at := (first + i) % len(c.config.URLs)
		base := c.config.URLs[at]
		err = c.sendTo(ctx, base, q)
		if c.config.Log != nil && c.isFailure(q, err) && !errors.Is(ctx.Err(), context.Canceled) &&
			c.logged.IsNew(time.Now(), logInterval, base) {
			c.config.Log.Warn("a request to the schema registry failed",
				"registry", cmp.Or(c.config.Location, weburl.Redact(base)), "error", err.Error())
		}
		if _, ok := errors.AsType[*Unreachable](err); !ok {
			// A gateway without a backend also responds, but not with a registry's error code.
			if refusal, ok := errors.AsType[*Refusal](err); ok && (refusal.Code == 0 || refusal.Code == http.StatusNotFound) {
				at = 0
			}
			c.preferred.Store(int32(at))
			return err
		}
		if statusOf(err) != 0 {
			responded = err
		}
		if q.isProbe && !isTransient(err) {
			declined = &Refusal{Status: statusOf(err), Message: err.Error()}
		}
	}
	return cmp.Or(declined, responded, err)
}

// sendTo sends a request to one address of the registry.
func (c *Client) sendTo(ctx context.Context, base string, q request) error {
	var body io.Reader
	if q.body != nil {
		text, err := json.Marshal(q.body)
		if err != nil {
			return err
		}
		body = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(ctx, q.method, strings.TrimRight(base, "/")+q.path, body)
	if err != nil {
		return &Unreachable{Text: fmt.Sprintf("the address of the schema registry is invalid: %q", weburl.Redact(base))}
	}
	base = cmp.Or(c.config.Location, req.URL.Scheme+"://"+req.URL.Host) // messages must not contain a password
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if q.body != nil {
		req.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	}
	if name, password, ok := strings.Cut(c.config.User, ":"); ok {
		req.SetBasicAuth(name, password)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return describeSilence(base, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, q.limit+1))
	if err != nil {
		return describeSilence(base, err)
	}
	if int64(len(text)) > q.limit {
		return fmt.Errorf("the schema registry's response is larger than %d MiB", q.limit>>20)
	}
	if resp.StatusCode != http.StatusOK {
		return c.readRefusal(base, resp.StatusCode, text)
	}
	if json.Unmarshal(text, q.result) != nil {
		return &Unreachable{Text: fmt.Sprintf("%s does not respond like a schema registry", base), status: resp.StatusCode}
	}
	return nil
}

// describeSilence returns the error for a registry that does not answer.
func describeSilence(base string, err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("timed out")
	}
	return &Unreachable{Text: fmt.Sprintf("the schema registry at %s does not respond: %v", base, err)}
}

// readRefusal returns the error for a response with another status than 200.
func (c *Client) readRefusal(base string, status int, text []byte) error {
	refusal := &Refusal{}
	isKnown := json.Unmarshal(text, refusal) == nil && refusal.Message != ""
	refusal.Status = status
	if !isKnown {
		refusal.Message = fmt.Sprintf("the schema registry at %s responded with status %d", base, status)
	}
	switch {
	case c.config.Setting != "" && (status == http.StatusUnauthorized ||
		status == http.StatusForbidden && !isKnown):
		return &Unreachable{Text: fmt.Sprintf("the schema registry at %s rejected the credentials in %s (status %d)",
			base, c.config.Setting, status), status: status}
	case status == http.StatusNotFound:
		return refusal
	case isKnown && status < http.StatusInternalServerError:
		return refusal
	case isKnown:
		return &Unreachable{Text: fmt.Sprintf("the schema registry at %s responded with status %d: %.300s", base,
			status, refusal.Message), status: status}
	}
	return &Unreachable{Text: refusal.Message, status: status}
}
