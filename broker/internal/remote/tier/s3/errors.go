//go:build !weir_lean

package s3

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/aws/smithy-go"

	"weir/broker/internal/remote/tier"
)

// advice explains errors of the protocol that an operator can put right.
var advice = map[string]string{
	"NoSuchBucket":       "the bucket does not exist: create it",
	"InvalidAccessKeyId": "the object store does not recognize the access key",
	"SignatureDoesNotMatch": "the secret access key is wrong, or a proxy between this host and the object " +
		"store modifies requests",
	"ExpiredToken": "the credentials have expired",
	"InvalidToken": "the session token is wrong",
	"AccessDenied": "access denied: the credentials need s3:GetObject, s3:PutObject, s3:DeleteObject " +
		"and s3:ListBucket",
	"RequestTimeTooSkewed": "the clocks of this host and the object store differ by more than 15 minutes: " +
		"correct the clock",
	"PermanentRedirect":            "the bucket is in another region: correct s3.region",
	"AuthorizationHeaderMalformed": "the bucket is in another region: correct s3.region",
}

// explain returns an error that says in one sentence what is wrong.
func (b *Bucket) explain(what string, err error) error {
	if err == nil {
		return nil
	}
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		code := api.ErrorCode()
		if code == "NoSuchKey" || code == "NotFound" {
			return fmt.Errorf("%s: cannot %s: %w", b.where, what, tier.ErrNotFound)
		}
		if text := advice[code]; text != "" {
			return fmt.Errorf("%s: cannot %s: %s (%s)", b.where, what, text, code)
		}
		return fmt.Errorf("%s: cannot %s: %s: %s", b.where, what, code, api.ErrorMessage())
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("%s cannot be reached: %w", b.where, op)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s: cannot %s: timed out", b.where, what)
	}
	return fmt.Errorf("%s: cannot %s: %w", b.where, what, err)
}
