//go:build !weir_lean

package awsiam

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"

	"weir/security"
	"weir/security/jaas"
)

const (
	service    = "kafka-cluster"
	version    = "2020_10_22" // of the message, see github.com/aws/aws-msk-iam-auth
	expires    = "900"        // seconds
	emptySHA   = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	maxRequest = 20 * time.Second // to get credentials
	// reloadPause limits the requests to STS while a broker rejects all credentials.
	reloadPause = 5 * time.Second
)

// sessionName names the sessions of roles for which the user has set no name. The name is part of the
// principal, and MSK rejects a re-authentication that changes the principal. So it is the same for all
// renewals, and for all clients of this process: after a reload of the proxy, a new Client
// re-authenticates the connections of the old one.
var sessionName = sync.OnceValue(func() string { return "weir-" + rand.Text()[:12] })

// Client signs requests to log in. It implements security.Mechanism, and is safe for concurrent
// use.
type Client struct {
	options []func(*config.LoadOptions) error
	now     func() time.Time

	mu         sync.Mutex
	settings   *aws.Config // caches the credentials
	isRejected bool        // a broker has rejected the credentials of settings
	reloadedAt time.Time
}

// New reads the options of IAMLoginModule. It looks for credentials only when a login needs them.
func New(m jaas.Module) (*Client, error) {
	if m.Name != jaas.IAM {
		return nil, fmt.Errorf("the mechanism %s needs the login module %s", Mechanism, jaas.IAM)
	}
	var options []func(*config.LoadOptions) error
	for name, value := range m.Options {
		switch name {
		case "awsProfileName":
			options = append(options, config.WithSharedConfigProfile(value))
		case "awsDebugCreds", "awsMaxRetries", "awsMaxBackOffTimeMs":
		default:
			return nil, fmt.Errorf("the option %s of IAMLoginModule is not supported: put the role in an AWS "+
				"profile, and set awsProfileName to it", name)
		}
	}
	return open(options...)
}

func open(options ...func(*config.LoadOptions) error) (*Client, error) {
	c := &Client{now: time.Now, options: append(options,
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName())
		}),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, sessionName())
		}),
	)}
	if _, err := c.loadSettings(context.Background()); err != nil {
		return nil, err
	}
	return c, nil
}

// loadSettings returns the current configuration. After a rejection, it reads it again: the SDK never
// rereads a credentials file, and keeps a revoked session until it expires.
func (c *Client) loadSettings(ctx context.Context) (*aws.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.settings != nil && (!c.isRejected || c.now().Sub(c.reloadedAt) < reloadPause) {
		return c.settings, nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxRequest)
	defer cancel()
	settings, err := config.LoadDefaultConfig(ctx, c.options...)
	if err != nil {
		return nil, fmt.Errorf("AWS configuration: %w", err)
	}
	if c.isRejected {
		c.reloadedAt = c.now()
	}
	c.settings, c.isRejected = &settings, false
	return c.settings, nil
}

// Name implements security.Mechanism.
func (*Client) Name() string { return Mechanism }

// Prepare looks for credentials.
func (c *Client) Prepare(ctx context.Context) error {
	settings, err := c.loadSettings(ctx)
	if err == nil {
		_, err = retrieve(ctx, settings)
	}
	return err
}

// retrieve returns the current credentials. The text is all that is left of an error: callers
// must not take it for an error of their own connection.
func retrieve(ctx context.Context, settings *aws.Config) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(ctx, maxRequest)
	defer cancel()
	found, err := settings.Credentials.Retrieve(ctx)
	if err != nil {
		return found, errors.New("no AWS credentials: " + strings.ReplaceAll(err.Error(), "\n", " "))
	}
	return found, nil
}

// Authenticate implements security.Mechanism.
func (c *Client) Authenticate(ctx context.Context, address string) (security.Conversation, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	settings, err := c.loadSettings(ctx)
	if err != nil {
		return nil, nil, err
	}
	region := cmp.Or(regionOf(host), settings.Region)
	if region == "" {
		return nil, nil, fmt.Errorf("%s does not contain an AWS region: set AWS_REGION", host)
	}
	found, err := retrieve(ctx, settings)
	if err != nil {
		return nil, nil, err
	}
	token, err := sign(ctx, found, host, region, c.now())
	return conversation{c, settings}, token, err
}

// regionOf returns the region in the name of a broker, such as
// b-1.orders.a1b2c3.c2.kafka.eu-west-1.amazonaws.com, or "".
func regionOf(host string) string {
	name, _, ok := strings.Cut(host, ".amazonaws.com")
	if !ok {
		return ""
	}
	return name[strings.LastIndexByte(name, '.')+1:]
}

// sign makes the message for a broker: the parameters of a signed URL, as JSON.
func sign(ctx context.Context, by aws.Credentials, host, region string, now time.Time) ([]byte, error) {
	query := url.Values{"Action": {service + ":Connect"}, "X-Amz-Expires": {expires}}
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+host+"/?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	signed, _, err := v4.NewSigner().PresignHTTP(ctx, by, q, emptySHA, service, region, now.UTC())
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(signed)
	if err != nil {
		return nil, err
	}
	message := map[string]string{"version": version, "host": host, "user-agent": "weir/" + runtime.Version()}
	for name, values := range u.Query() {
		message[strings.ToLower(name)] = values[0]
	}
	return json.Marshal(message)
}

type conversation struct {
	client   *Client
	settings *aws.Config // whose credentials have signed the token
}

// Rejected implements security.RejectionObserver. A late rejection of replaced credentials has no effect.
func (v conversation) Rejected() {
	v.client.mu.Lock()
	defer v.client.mu.Unlock()
	if v.client.settings == v.settings {
		v.client.isRejected = true
	}
}

// Challenge implements security.Conversation. The broker answers with the id of the request.
func (conversation) Challenge(answer []byte) (done bool, token []byte, err error) {
	if len(answer) == 0 {
		return false, nil, errors.New("the broker did not confirm the authentication")
	}
	return true, nil, nil
}
