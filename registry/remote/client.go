package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"weir/internal/weburl"
)

// Config has the addresses of a registry, and the user for it.
type Config struct {
	URLs    []string      // addresses of one registry; if one does not answer, the next is tried
	User    string        // name:password, or ""
	Setting string        // names the setting of the user in errors; may be ""
	Timeout time.Duration // of a request to one address; 0 means none
	// Location, if set, replaces the address in errors.
	Location string
	// MaxConnections limits the connections to each address; 0 means no limit.
	MaxConnections int
	MaxResponse    int64             // in bytes; 0 means MaxSchema
	Transport      http.RoundTripper // sends the requests; nil connects to the addresses
}

// Client sends requests to a registry. Several goroutines may use it.
type Client struct {
	config Config
	http   *http.Client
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
	return &Client{config: c, http: &http.Client{
		Transport: c.Transport,
		Timeout:   c.Timeout,
		// A redirect must not send the user to an address that is not configured.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// request is a request to the registry.
type request struct {
	method, path string
	body         any   // becomes JSON, unless it is nil
	limit        int64 // of the response, in bytes
	result       any   // gets the response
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

// IsUnknownID reports whether a registry has responded that it has no schema with an id. Unlike
// IsNotFound, it is false for the status 404 of a server that is not a registry.
func IsUnknownID(err error) bool {
	const schemaNotFound = 40403
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Code == schemaNotFound
}

// Unreachable is an error of the registry itself, not of one schema.
type Unreachable struct{ Text string }

// Error implements error.
func (u *Unreachable) Error() string { return u.Text }

func (c *Client) get(ctx context.Context, path string, result any) error {
	return c.call(ctx, http.MethodGet, path, nil, result)
}

func (c *Client) call(ctx context.Context, method, path string, body, result any) error {
	return c.send(ctx, request{method, path, body, c.config.MaxResponse, result})
}

// send sends a request to the first address of the registry that responds.
func (c *Client) send(ctx context.Context, q request) (err error) {
	err = &Unreachable{"the schema registry has no address"}
	for _, base := range c.config.URLs {
		err = c.sendTo(ctx, base, q)
		if _, ok := errors.AsType[*Unreachable](err); !ok {
			break
		}
	}
	return err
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
		return &Unreachable{fmt.Sprintf("the address of the schema registry is invalid: %q", weburl.Redact(base))}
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
		return &Unreachable{fmt.Sprintf("%s does not respond like a schema registry", base)}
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
	return &Unreachable{fmt.Sprintf("the schema registry at %s does not respond: %v", base, err)}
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
		return &Unreachable{fmt.Sprintf("the schema registry at %s rejected the credentials in %s (status %d)",
			base, c.config.Setting, status)}
	case status == http.StatusNotFound:
		return refusal
	case isKnown && status < http.StatusInternalServerError:
		return refusal
	case isKnown:
		return &Unreachable{fmt.Sprintf("the schema registry at %s responded with status %d: %.300s", base,
			status, refusal.Message)}
	}
	return &Unreachable{fmt.Sprintf("the schema registry at %s responded with status %d", base, status)}
}
