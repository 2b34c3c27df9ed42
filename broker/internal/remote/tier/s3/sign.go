//go:build !weir_lean

package s3

import (
	"context"
	"crypto/subtle"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// signer signs requests as the library does, with two differences that some stores and users need.
type signer struct {
	mu     sync.Mutex
	secret string
	signer *v4.Signer // for this secret
}

// forSecret returns the library's signer for a secret. That signer keeps the key that it derives
// from a secret for a day, and compares only the access key id. So a replaced secret needs a new
// signer.
func (s *signer) forSecret(secret string) *v4.Signer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.signer == nil || subtle.ConstantTimeCompare([]byte(s.secret), []byte(secret)) == 0 {
		s.secret = secret
		s.signer = v4.NewSigner(func(o *v4.SignerOptions) {
			o.DisableURIPathEscaping = true // as S3 needs it
		})
	}
	return s.signer
}

// SignHTTP implements s3.HTTPSignerV4. The signature leaves out Accept-Encoding: the front ends of
// Google Cloud Storage and of Cloudflare change this header, and the store would refuse the
// request.
func (s *signer) SignHTTP(
	ctx context.Context, c aws.Credentials, r *http.Request, payloadHash, service, region string,
	at time.Time, options ...func(*v4.SignerOptions),
) error {
	const name = "Accept-Encoding"
	accepted, isSet := r.Header[name]
	delete(r.Header, name)
	err := s.forSecret(c.SecretAccessKey).SignHTTP(ctx, c, r, payloadHash, service, region, at, options...)
	if isSet {
		r.Header[name] = accepted
	}
	return err
}
