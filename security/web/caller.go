package web

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"weir/security/acl"
)

// Anonymous is the principal of callers who have not authenticated.
const Anonymous = "User:ANONYMOUS"

// Dial opens a connection to host:port.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// ErrConnectionLimit is the error of a caller's connection that a broker has not admitted.
var ErrConnectionLimit = errors.New("the broker closed a new connection, probably because its address has too many: " +
	"check the broker's log, and raise max.connections.per.ip")

// Credentials are what a client presents.
type Credentials struct {
	Address        string // the client's IP address
	Service        string // to which the client presents them; set by the Gate
	User, Password string
	Token          string
	// Certificates is a chain, leaf first, whose private key the client has proved to have.
	Certificates []*x509.Certificate
	Verified     bool              // the port has verified the chain with its own trust store
	Key          crypto.PrivateKey // of the leaf, if the client has uploaded it
}

// String hides the secrets.
func (c Credentials) String() string { return "credentials from " + c.Address }

// GoString hides the secrets.
func (c Credentials) GoString() string { return c.String() }

// HasPassword reports whether there is a user name or a password.
func (c Credentials) HasPassword() bool { return c.User != "" || c.Password != "" }

// Authorize adds the password or token to a request for another server.
func (c Credentials) Authorize(r *http.Request) {
	if c.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.Token)
	} else if c.HasPassword() {
		r.SetBasicAuth(c.User, c.Password)
	}
}

// CredentialsOf returns a request's address, Authorization header and TLS client certificate.
func CredentialsOf(r *http.Request) Credentials {
	var c Credentials
	c.Address, _, _ = net.SplitHostPort(r.RemoteAddr)
	c.User, c.Password, _ = r.BasicAuth()
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		c.Token = strings.TrimSpace(token)
	}
	// The certificate of a forwarded request is the reverse proxy's.
	if r.TLS != nil && !IsForwarded(r) {
		c.Certificates, c.Verified = r.TLS.PeerCertificates, len(r.TLS.VerifiedChains) > 0
	}
	return c
}

// Caller is an authenticated client. It is immutable once a Gate has returned it.
type Caller struct {
	Principal string // such as User:alice
	Address   string // the IP address
	// User is equal for all callers who are the same user. Limits are per User.
	User string
	// ID is equal for callers whom Kafka cannot tell apart, and who may therefore share its clients.
	ID      string
	Expires time.Time // of the credentials; zero for never

	// Bootstrap has broker addresses for Dial, separated by commas.
	Bootstrap string
	// Dial connects to any broker as the caller. The connection needs neither TLS nor SASL.
	Dial Dial
	// Allows asks the authorizer. It is nil if this process has none.
	Allows func(op acl.Operation, kind acl.Resource, name string) bool
	// IsStale, if set, reports whether the credentials must be checked again before the usual time.
	IsStale func() bool
	// Unaddressed, if set, is the same user without an address, who has the same permissions.
	Unaddressed *Caller

	Credentials Credentials // set by the Gate
}

// May reports whether the authorizer, if there is one, allows an operation.
func (c *Caller) May(op acl.Operation, kind acl.Resource, name string) bool {
	return c.Allows == nil || c.Allows(op, kind, name)
}

// Methods are the ways to authenticate.
type Methods struct {
	Anonymous       bool // no credentials are needed
	Password, Token bool
	Certificate     bool // a certificate alone identifies a user
	// NeedsCertificate means that no caller is accepted without one, even with a password or token.
	NeedsCertificate bool
}

// An Authenticator checks credentials. It is safe for concurrent use.
type Authenticator interface {
	Methods() Methods
	// Authenticate returns a new Caller. The error is a *Rejection, unless the check was impossible.
	Authenticate(context.Context, Credentials) (*Caller, error)
}

// Rejection is the error for missing or invalid credentials.
type Rejection struct {
	Public string // for the client; it does not reveal whether a user exists
	Reason string // for the audit log, without secrets; "" if the client has not tried to authenticate
}

func (r *Rejection) Error() string { return "authentication failed: " + r.Public }

// Reject returns the Rejection that tells a client what it needs.
func (m Methods) Reject(reason string) *Rejection {
	var ways []string
	if m.Password {
		ways = append(ways, "username and password")
	}
	if m.Token {
		ways = append(ways, "bearer token")
	}
	if m.Certificate {
		ways = append(ways, "client certificate over HTTPS")
	}
	text := "a valid " + strings.Join(ways, ", or ")
	switch {
	case len(ways) == 0:
		text = "the brokers enable no mechanism that works over HTTP: enable PLAIN, SCRAM or OAUTHBEARER"
	case m.NeedsCertificate && !m.Certificate:
		text += ", and a client certificate over HTTPS are required"
	case len(ways) == 1 && m.Password:
		text += " are required"
	default:
		text += " is required"
	}
	return &Rejection{Public: text, Reason: reason}
}
