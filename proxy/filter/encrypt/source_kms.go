package encrypt

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"weir/internal/text/weburl"
)

// KMSConfig configures AWS KMS as the source of keys. Credentials are found as AWS tools find them.
type KMSConfig struct {
	// The id, the alias or the ARN of a key, in which {topic} stands for the topic.
	Key      string `yaml:"key"`
	Region   string `yaml:"region"`   // default: that of the settings of AWS
	Profile  string `yaml:"profile"`  // of the settings of AWS
	Endpoint string `yaml:"endpoint"` // a URL; default: that of the region
}

// maxKMSWrapped is the size of the longest ciphertext that KMS accepts.
const maxKMSWrapped = 6144

// kmsSource gets data keys from AWS KMS. The wrapped form of a data key is the ciphertext of KMS.
//
// It signs the two requests itself: the client of the SDK would be another large library.
type kmsSource struct {
	*service
	config   KMSConfig
	settings aws.Config
	signer   *v4.Signer
}

func newKMSSource(c KMSConfig) (*kmsSource, error) {
	if c.Key == "" {
		return nil, errors.New("kms: set key to the id, the alias or the ARN of a key")
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	settings, err := config.LoadDefaultConfig(
		ctx, config.WithSharedConfigProfile(c.Profile), config.WithRegion(c.Region),
		// The SDK removes the deadline from requests for credentials, and later callers join them.
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(loginTimeout)),
	)
	if err != nil {
		return nil, fmt.Errorf("kms: AWS configuration: %w", err)
	}
	if settings.Region == "" {
		return nil, errors.New("kms: no region is configured: set region")
	}
	if c.Endpoint == "" {
		c.Endpoint = defaultEndpoint(ctx, settings)
	}
	u, err := weburl.Parse(c.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("kms: invalid endpoint: %w", err)
	}
	if u.User != nil {
		return nil, errors.New("kms: the endpoint must not contain a username: credentials come from the default " +
			"AWS credential chain")
	}
	s := &kmsSource{service: newService("kms", classifyKMSError), config: c, settings: settings, signer: v4.NewSigner()}
	// An alias is a name within an account, which the profile selects.
	s.keyID = fmt.Sprintf("%q", []string{c.Endpoint, settings.Region, c.Profile, c.Key})
	s.login.obtain = s.retrieveCredentials // without an id: a reload reads AWS' files again
	if client, ok := settings.HTTPClient.(*awshttp.BuildableClient); ok {
		if t := client.GetTransport().TLSClientConfig; t != nil && t.RootCAs != nil { // of AWS_CA_BUNDLE
			trustOnly(s.client, t.RootCAs)
		}
	}
	return s, nil
}

// defaultEndpoint returns the URL of KMS in the settings, or else that of their region.
func defaultEndpoint(ctx context.Context, settings aws.Config) string {
	if url := endpointOfKMS(ctx, settings.ConfigSources); url != "" {
		return url
	}
	if settings.BaseEndpoint != nil { // of AWS_ENDPOINT_URL
		return *settings.BaseEndpoint
	}
	domain := ".amazonaws.com"
	if strings.HasPrefix(settings.Region, "cn-") {
		domain += ".cn"
	}
	if usesFIPS(ctx, settings.ConfigSources) {
		return "https://kms-fips." + settings.Region + domain
	}
	return "https://kms." + settings.Region + domain
}

// usesFIPS returns the value of AWS_USE_FIPS_ENDPOINT, or else of use_fips_endpoint in the profile.
func usesFIPS(ctx context.Context, sources []any) bool {
	for _, source := range sources {
		s, ok := source.(interface {
			GetUseFIPSEndpoint(context.Context) (aws.FIPSEndpointState, bool, error)
		})
		if !ok {
			continue
		}
		if state, found, err := s.GetUseFIPSEndpoint(ctx); err == nil && found {
			return state == aws.FIPSEndpointStateEnabled
		}
	}
	return false
}

// endpointOfKMS returns the endpoint that the settings of AWS have for KMS alone, or "". As in AWS'
// own tools, AWS_ENDPOINT_URL_KMS comes before AWS_ENDPOINT_URL, and both before files.
func endpointOfKMS(ctx context.Context, sources []any) string {
	ignored, _, _ := config.GetIgnoreConfiguredEndpoints(ctx, sources)
	if ignored || os.Getenv("AWS_ENDPOINT_URL") != "" && os.Getenv("AWS_ENDPOINT_URL_KMS") == "" {
		return ""
	}
	for _, source := range sources {
		s, ok := source.(interface {
			GetServiceBaseEndpoint(ctx context.Context, service string) (string, bool, error)
		})
		if !ok {
			continue
		}
		if url, found, err := s.GetServiceBaseEndpoint(ctx, "KMS"); err == nil && found {
			return url
		}
	}
	return ""
}

// kmsRequest is the body of both requests.
type kmsRequest struct {
	KeyID      string            `json:"KeyId,omitempty"`
	KeySpec    string            `json:",omitempty"`
	Ciphertext []byte            `json:"CiphertextBlob,omitempty"`
	Context    map[string]string `json:"EncryptionContext"`
}

// kmsAnswer is the body of a response, also of one with an error.
type kmsAnswer struct {
	Plaintext  []byte
	Ciphertext []byte `json:"CiphertextBlob"`
	Type       string `json:"__type"`
	Message    string `json:"message"`
}

func (s *kmsSource) create(topic string) (key, wrapped []byte, err error) {
	id := s.keyOf(topic)
	a, err := s.useKey("GenerateDataKey", id, kmsRequest{KeyID: id, KeySpec: "AES_256", Context: bindTo(topic)})
	return a.Plaintext, a.Ciphertext, err
}

func (s *kmsSource) unwrap(topic string, wrapped []byte) ([]byte, error) {
	if len(wrapped) == 0 || len(wrapped) > maxKMSWrapped {
		return nil, &unusable{"the data key is not from KMS"}
	}
	id := s.keyOf(topic)
	if strings.HasPrefix(id, "alias/") || strings.Contains(id, ":alias/") {
		id = "" // the alias may have moved to a new key; the ciphertext names the old one
	}
	a, err := s.useKey("Decrypt", s.keyOf(topic), kmsRequest{KeyID: id, Ciphertext: wrapped, Context: bindTo(topic)})
	return a.Plaintext, finalIfRejected(err)
}

// keyOf returns what names the key of a topic in requests.
func (s *kmsSource) keyOf(topic string) string {
	return strings.ReplaceAll(s.config.Key, topicMark, topic)
}

// bindTo returns the encryption context for a topic. KMS decrypts a data key only with the context
// of its creation, and policies can name the context.
func bindTo(topic string) map[string]string { return map[string]string{"topic": topic} }

// useKey makes a signed call to KMS.
func (s *kmsSource) useKey(operation, key string, body kmsRequest) (a kmsAnswer, err error) {
	text, err := json.Marshal(body)
	if err != nil {
		return a, err
	}
	hash := sha256.Sum256(text)
	err = s.call(key, func(ctx context.Context, t *token) (*http.Request, error) {
		q, err := http.NewRequestWithContext(ctx, http.MethodPost, s.config.Endpoint, bytes.NewReader(text))
		if err != nil {
			return nil, errors.New("the endpoint is invalid")
		}
		q.Header.Set("Content-Type", "application/x-amz-json-1.1")
		q.Header.Set("X-Amz-Target", "TrentService."+operation)
		return q, s.signer.SignHTTP(ctx, t.aws, q, hex.EncodeToString(hash[:]), "kms", s.settings.Region, time.Now())
	}, &a)
	return a, err
}

// keyStoreOutages are parts of the messages for timeouts and overload of an external key store. KMS
// reports them with the same type as a key that is pending deletion.
var keyStoreOutages = []string{
	"did not respond", "cannot communicate", "very high request rate", "internal error", "Retry the request",
}

// classifyKMSError goes by the type of the error, because nearly all have the status 400.
func classifyKMSError(r response, _ *token) (verdict, string) {
	var a kmsAnswer
	if json.Unmarshal(r.body, &a) != nil {
		return keyFailed, ""
	}
	kind := a.Type[strings.LastIndexByte(a.Type, '#')+1:] // a namespace may precede it
	why := kind + ": " + a.Message
	switch kind {
	case "KMSInvalidStateException":
		if !slices.ContainsFunc(keyStoreOutages, func(text string) bool { return strings.Contains(a.Message, text) }) {
			return keyRevoked, why
		}
	case "NotFoundException", "DisabledException", "AccessDeniedException", "InvalidKeyUsageException":
		return keyRevoked, why
	case "InvalidCiphertextException", "IncorrectKeyException":
		return inputRejected, why
	case "ExpiredTokenException", "UnrecognizedClientException", "InvalidClientTokenId", "InvalidSignatureException":
		return tokenRejected, why
	case "ThrottlingException":
		return unavailable, why
	}
	return keyFailed, why
}

// retrieveCredentials is the obtainFunc. It bypasses the cache of the SDK, which would return
// credentials that KMS has rejected.
func (s *kmsSource) retrieveCredentials(ctx context.Context, _ string) (*token, error) {
	if cache, ok := s.settings.Credentials.(*aws.CredentialsCache); ok {
		cache.Invalidate()
	}
	found, err := s.settings.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, credentialsError(err)
	}
	t := &token{aws: found}
	if found.CanExpire {
		// During an outage, AWS hands out expired credentials, and still accepts them.
		t.lifetime = max(time.Until(found.Expires), time.Minute)
	}
	return t, nil
}

// credentialsError returns the error of retrieveCredentials for an error of the SDK.
func credentialsError(err error) error {
	var after time.Duration
	failed, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if ok && failed.Response != nil && failed.Response.Response != nil {
		after = parseRetryAfter(failed.Response.Header.Get("Retry-After"))
	}
	if rejected, ok := errors.AsType[smithy.APIError](err); ok {
		err = rejected // the whole text has the id of a request, so the keyring would log it repeatedly
	}
	return &retryLater{fmt.Errorf("no AWS credentials: %w", err), after}
}
