//go:build !weir_lean

package awsiam

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/config"

	"weir/security"
	"weir/security/jaas"
)

const (
	service    = "kafka-cluster"
	version    = "2020_10_22" // of the message, see github.com/aws/aws-msk-iam-auth
	expires    = "900"        // seconds
	emptySHA   = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	maxRequest = 20 * time.Second // to get credentials
)

// Client signs requests to log in. It implements security.Mechanism, and is safe for concurrent
// use.
type Client struct {
	settings aws.Config
	now      func() time.Time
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
	ctx, cancel := context.WithTimeout(context.Background(), maxRequest)
	defer cancel()
	settings, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("AWS configuration: %w", err)
	}
	return &Client{settings, time.Now}, nil
}

// Name implements security.Mechanism.
func (*Client) Name() string { return Mechanism }

// Prepare looks for credentials.
func (c *Client) Prepare(ctx context.Context) error {
	_, err := c.credentials(ctx)
	return err
}

// credentials returns the current credentials. The text is all that is left of an error: callers
// must not take it for an error of their own connection.
func (c *Client) credentials(ctx context.Context) (aws.Credentials, error) {
	ctx, cancel := context.WithTimeout(ctx, maxRequest)
	defer cancel()
	found, err := c.settings.Credentials.Retrieve(ctx)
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
	region := regionOf(host)
	if region == "" {
		region = c.settings.Region
	}
	if region == "" {
		return nil, nil, fmt.Errorf("%s does not contain an AWS region: set AWS_REGION", host)
	}
	found, err := c.credentials(ctx)
	if err != nil {
		return nil, nil, err
	}
	token, err := sign(ctx, found, host, region, c.now())
	return conversation{}, token, err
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

type conversation struct{}

// Challenge implements security.Conversation. The broker answers with the id of the request.
func (conversation) Challenge(answer []byte) (done bool, token []byte, err error) {
	if len(answer) == 0 {
		return false, nil, errors.New("the broker did not confirm the authentication")
	}
	return true, nil, nil
}
