package encrypt

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"net/url"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/internal/text/weburl"
)

// GoogleConfig configures Google Cloud KMS as the source of keys.
type GoogleConfig struct {
	// The name of a symmetric key, in which {topic} stands for the topic:
	// projects/shop/locations/europe-west1/keyRings/kafka/cryptoKeys/{topic}
	Key string `yaml:"key"`
	// A file of Google's tools. Default: that in GOOGLE_APPLICATION_CREDENTIALS, or else the
	// account of the machine.
	Credentials string `yaml:"credentials-file"`
	Endpoint    string `yaml:"endpoint"` // a URL; default: https://cloudkms.googleapis.com
}

// googleSource gets data keys from Google Cloud KMS, which encrypts and decrypts keys, but makes
// none. The wrapped form of a data key is the ciphertext of KMS, which names the key's version.
type googleSource struct {
	*service
	key, endpoint string
}

var googleKey = lazyregexp.New(`^projects/[^/]+/locations/[^/]+/keyRings/[^/]+/cryptoKeys/[^/]+$`)

func newGoogleSource(c GoogleConfig, readFile func(string) ([]byte, error)) (*googleSource, error) {
	if !googleKey().MatchString(c.Key) {
		return nil, errors.New("google: key must be the name of a key, such as " +
			"projects/shop/locations/europe-west1/keyRings/kafka/cryptoKeys/orders")
	}
	endpoint := cmp.Or(c.Endpoint, "https://cloudkms.googleapis.com")
	if u, err := weburl.Parse(endpoint); err != nil || u.User != nil {
		return nil, fmt.Errorf("google: invalid endpoint: %w", cmp.Or(err, errors.New("it must not contain "+
			"a username")))
	}
	endpoint = strings.TrimRight(endpoint, "/")
	s := &googleSource{service: newService("google", classifyGoogleError), key: c.Key, endpoint: endpoint}
	s.keyID = endpoint + "/v1/" + c.Key
	if err := configureGoogleLogin(s.service, c.Credentials, readFile); err != nil {
		return nil, fmt.Errorf("google: %w", err)
	}
	return s, nil
}

// googleBody is the body of requests and responses. Checksums let both sides notice damaged data.
type googleBody struct {
	Plaintext     []byte    `json:"plaintext,omitempty"`
	PlaintextSum  *checksum `json:"plaintextCrc32c,omitempty"`
	Ciphertext    []byte    `json:"ciphertext,omitempty"`
	CiphertextSum *checksum `json:"ciphertextCrc32c,omitempty"`
	Bound         []byte    `json:"additionalAuthenticatedData,omitempty"`
	BoundSum      *checksum `json:"additionalAuthenticatedDataCrc32c,omitempty"`
	GotPlaintext  bool      `json:"verifiedPlaintextCrc32c,omitempty"`
	GotBound      bool      `json:"verifiedAdditionalAuthenticatedDataCrc32c,omitempty"`
}

// googleRefusals is the body of a response with an error.
type googleRefusals struct {
	Error struct {
		Message string `json:"message"`
		Status  string `json:"status"`
	} `json:"error"`
}

// checksum is a CRC32C. Google's JSON has it as text.
type checksum uint32

func (c checksum) MarshalText() ([]byte, error) { return fmt.Append(nil, uint32(c)), nil }

func (c *checksum) UnmarshalText(text []byte) error {
	_, err := fmt.Sscan(string(text), (*uint32)(c))
	return err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func sumOf(data []byte) *checksum {
	c := checksum(crc32.Checksum(data, castagnoli))
	return &c
}

var errGoogleSum = errors.New("google: the data was corrupted in transit: a checksum is wrong or missing")

func (s *googleSource) create(topic string) (key, wrapped []byte, err error) {
	key = make([]byte, fileKeySize)
	if _, err := rand.Read(key); err != nil {
		return nil, nil, err
	}
	a, err := s.useKey("encrypt", topic, googleBody{Plaintext: key, PlaintextSum: sumOf(key)})
	if err != nil {
		return nil, nil, err
	}
	if !a.GotPlaintext || !a.GotBound || a.CiphertextSum == nil || *a.CiphertextSum != *sumOf(a.Ciphertext) {
		return nil, nil, errGoogleSum
	}
	return key, a.Ciphertext, nil
}

func (s *googleSource) unwrap(topic string, wrapped []byte) ([]byte, error) {
	if len(wrapped) == 0 {
		return nil, &unusable{"the data key is not from Google Cloud KMS"}
	}
	a, err := s.useKey("decrypt", topic, googleBody{Ciphertext: wrapped, CiphertextSum: sumOf(wrapped)})
	if err != nil {
		return nil, finalIfRejected(err)
	}
	if a.PlaintextSum == nil || *a.PlaintextSum != *sumOf(a.Plaintext) {
		return nil, errGoogleSum
	}
	return a.Plaintext, nil
}

// useKey makes a call to KMS, which binds the data key to the topic.
func (s *googleSource) useKey(operation, topic string, body googleBody) (a googleBody, err error) {
	body.Bound = []byte(topic)
	body.BoundSum = sumOf(body.Bound)
	key := strings.ReplaceAll(s.key, topicMark, url.PathEscape(topic))
	err = s.call(key, bearerRequest(s.endpoint+"/v1/"+key+":"+operation, body), &a)
	return a, err
}

func classifyGoogleError(r response, _ *token) (verdict, string) {
	var a googleRefusals
	if json.Unmarshal(r.body, &a) != nil {
		return keyFailed, ""
	}
	why := a.Error.Status + ": " + a.Error.Message
	switch a.Error.Status {
	case "NOT_FOUND", "PERMISSION_DENIED", "FAILED_PRECONDITION":
		return keyRevoked, why
	case "INVALID_ARGUMENT":
		// A wrong checksum means that the request was damaged in transit, and is to be retried.
		if !strings.HasPrefix(a.Error.Message, "The checksum") {
			return inputRejected, why
		}
	}
	return keyFailed, why
}
