package trace

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"weir/client"
	"weir/internal/text/weburl"
	"weir/security"
	"weir/security/connect"
	"weir/security/sasl"
	"weir/security/tokens"
	"weir/security/web"
)

// webUser has the credentials of a Kafka client, for a broker's console.
type webUser struct {
	file           string
	settings       client.Properties
	ssl            *security.SSL
	name, password string
	tokens         *tokens.Source // nil without OAUTHBEARER
	hasKey         bool           // the certificate is the only credential
	sendsKey       bool           // see Options.SendsKey
}

// loadWebUser reads a properties file. "" gives an anonymous user.
func loadWebUser(file string) (*webUser, error) {
	p, err := client.Source{File: file}.Load()
	if err != nil {
		return nil, err
	}
	u := &webUser{file: file, settings: p}
	get := connect.Properties(p).Lookup
	if u.ssl, err = security.NewSSL(get); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if p["sasl.jaas.config"] == "" && !strings.HasPrefix(u.protocol(), "SASL") {
		u.hasKey = p["ssl.keystore.location"] != "" || p["ssl.keystore.key"] != ""
		return u, nil
	}
	module, err := connect.ReadModule(get)
	if err == nil && connect.MechanismName(get) == sasl.OAuthBearer {
		u.tokens, err = tokens.Open(tokens.Config{Get: get, Module: module, Allowed: connect.SystemProperty})
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	u.name, u.password = module.Options["username"], module.Options["password"]
	return u, nil
}

func (u *webUser) protocol() string {
	return strings.ToUpper(strings.TrimSpace(u.settings["security.protocol"]))
}

// needsTLS reports whether the user has credentials that Kafka connections protect with TLS.
func (u *webUser) needsTLS() bool {
	return u.hasKey || strings.HasSuffix(u.protocol(), "SSL") && (u.password != "" || u.tokens != nil)
}

// consoleClient is a user's connection to one console. Its invariants:
//
//  1. An address without a scheme uses HTTP only if the server has responded to TLS in plain HTTP.
//     Credentials that need TLS then go only to a loopback address.
//  2. A warning precedes credentials in clear text.
//  3. A private key is uploaded only if the user allows it, and the server demands a login and
//     cannot get the certificate from the TLS handshake.
//  4. Redirects are not followed, because they could break the other invariants.
type consoleClient struct {
	user     *webUser
	url      *url.URL
	isChosen bool // the user has given the scheme
	http     *http.Client
	warnings io.Writer
	// clusterID is the cluster that the console must belong to, if its address is only a guess.
	clusterID string

	askedForCertificate atomic.Bool
	hasSession          bool
}

func newConsoleClient(user *webUser, address string, warnings io.Writer) (*consoleClient, error) {
	c := &consoleClient{user: user, isChosen: strings.Contains(address, "://"), warnings: warnings}
	full := strings.TrimRight(strings.TrimSpace(address), "/")
	if !c.isChosen {
		full = "https://" + full
	}
	var err error
	if c.url, err = weburl.Parse(full); err != nil {
		return nil, fmt.Errorf("invalid console address %q: %w", weburl.Redact(address), err)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = user.ssl.Client(c.url.Hostname())
	if choose := transport.TLSClientConfig.GetClientCertificate; choose != nil {
		transport.TLSClientConfig.GetClientCertificate = func(q *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			c.askedForCertificate.Store(true)
			return choose(q)
		}
	}
	jar, err := cookiejar.New(nil)
	c.http = &http.Client{Transport: transport, Jar: jar,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return c, err
}

// String returns the address without a password.
func (c *consoleClient) String() string { return weburl.Redact(c.url.String()) }

// open authenticates, and returns the body of a page.
func (c *consoleClient) open(ctx context.Context, path string) (io.ReadCloser, error) {
	resp, err := c.get(ctx, path)
	if errors.Is(err, http.ErrSchemeMismatch) && !c.isChosen {
		c.url.Scheme = "http"
		if c.user.needsTLS() && !web.IsLoopback(c.url.Hostname()) {
			return nil, fmt.Errorf("the port has no TLS, but the credentials in %s are configured for TLS: use HTTPS:// "+
				"in the broker's http.listeners, or send them in clear text with --at %s instead of --bootstrap-server",
				c.user.file, c)
		}
		resp, err = c.get(ctx, path)
	}
	if err == nil && resp.StatusCode == http.StatusUnauthorized && c.needsForm() {
		resp.Body.Close()
		if err = c.logIn(ctx); err == nil {
			resp, err = c.get(ctx, path)
		}
	}
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		return nil, c.rejection(resp)
	}
	switch id := resp.Header.Get("Weir-Cluster-Id"); {
	case c.clusterID == "" || c.clusterID == id:
	case id == "":
		fmt.Fprintf(c.warnings, "warning: %s reports no cluster id, so it may belong to another cluster\n", c)
	default:
		resp.Body.Close()
		return nil, fmt.Errorf("this console belongs to cluster %s, not to %s: specify the address in your broker's "+
			"http.listeners with --at, instead of --bootstrap-server", id, c.clusterID)
	}
	return resp.Body, nil
}

// needsForm reports whether the login form may succeed after the status 401. A user in the address
// takes the Authorization header, for a reverse proxy.
func (c *consoleClient) needsForm() bool {
	if c.user.hasKey {
		return !c.askedForCertificate.Load()
	}
	return c.user.password != "" && c.url.User != nil
}

func (c *consoleClient) get(ctx context.Context, path string) (*http.Response, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url.String()+path, nil)
	if err != nil {
		return nil, err
	}
	switch {
	case c.hasSession:
	case c.url.User != nil: // for a reverse proxy; net/http sets the header
		c.warn("the password")
	case c.user.tokens != nil:
		token, err := c.user.tokens.Token(ctx)
		if err != nil {
			return nil, err
		}
		c.warn("the bearer token")
		q.Header.Set("Authorization", "Bearer "+token)
	case c.user.password != "":
		c.warn("the password")
		q.SetBasicAuth(c.user.name, c.user.password)
	}
	return c.send(q)
}

func (c *consoleClient) warn(what string) { weburl.WarnIfClearText(c.warnings, what, c.url.String()) }

// send returns errors without the URL, which the caller adds.
func (c *consoleClient) send(q *http.Request) (*http.Response, error) {
	resp, err := c.http.Do(q)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		err = fmt.Errorf("%w: set ssl.truststore.location in the --command-config file", err)
	} else if _, ok := errors.AsType[x509.HostnameError](err); ok {
		err = fmt.Errorf("%w: use --at with a host name that the certificate has", err)
	}
	return resp, err
}

func (c *consoleClient) rejection(resp *http.Response) error {
	if to := resp.Header.Get("Location"); to != "" {
		return fmt.Errorf("the server redirects to %s: give the console's own address in --at", weburl.Redact(to))
	}
	reason := resp.Status
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/plain") || resp.Header.Get("Content-Type") == "" {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 500))
		reason = cmp.Or(strings.TrimSpace(string(text)), reason)
	}
	what := "the user name or password"
	switch {
	case resp.StatusCode != http.StatusUnauthorized:
		return errors.New(reason)
	case c.user.hasKey:
		what = "the certificate"
	case c.user.tokens != nil:
		what = "the bearer token"
	case c.user.password == "":
		return errors.New("authentication is required: use --command-config with a password, a certificate or OAUTHBEARER")
	}
	return fmt.Errorf("authentication failed: %s in %s was rejected (%s)", what, c.user.file, reason)
}

// logIn starts a session with the login form.
func (c *consoleClient) logIn(ctx context.Context) (err error) {
	form := url.Values{"user": {c.user.name}, "password": {c.user.password}}.Encode()
	kind := "application/x-www-form-urlencoded"
	if c.user.hasKey {
		if !c.user.sendsKey {
			return fmt.Errorf("authentication is required, but this port does not ask for the certificate in %s: use an "+
				"HTTPS:// address of the broker's http.listeners, or upload the private key with --send-key", c.user.file)
		}
		if form, kind, err = certificateForm(c.user.settings); err != nil {
			return fmt.Errorf("%s: %w", c.user.file, err)
		}
		c.warn("the private key")
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String()+"/login", strings.NewReader(form))
	if err != nil {
		return err
	}
	q.Header.Set("Content-Type", kind)
	resp, err := c.send(q)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusSeeOther {
		return c.rejection(resp)
	}
	c.hasSession = true
	return nil
}

// close ends the session, because the broker limits their number.
func (c *consoleClient) close(ctx context.Context) {
	defer c.http.CloseIdleConnections()
	if !c.hasSession {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String()+"/logout", nil)
	if err != nil {
		return
	}
	if resp, err := c.send(q); err == nil {
		resp.Body.Close()
	}
}

// certificateForm returns the form that logs in with the certificate and the key of a PEM store.
func certificateForm(p client.Properties) (body, kind string, err error) {
	text := p["ssl.keystore.key"] + "\n" + p["ssl.keystore.certificate.chain"]
	if store := p["ssl.keystore.location"]; store != "" {
		b, err := os.ReadFile(store)
		if err != nil {
			return "", "", fmt.Errorf("ssl.keystore.location: %w", err)
		}
		text = string(b)
	}
	if !strings.Contains(text, "-----BEGIN ") {
		return "", "", errors.New("the console accepts only certificates in PEM format: set ssl.keystore.type=PEM")
	}
	var out strings.Builder
	form := multipart.NewWriter(&out)
	part, err := form.CreateFormFile("certificate", "client.pem")
	if err != nil {
		return "", "", err
	}
	_, err = io.WriteString(part, text)
	err = errors.Join(err, form.Close())
	return out.String(), form.FormDataContentType(), err
}
