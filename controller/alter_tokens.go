package controller

import (
	"crypto/hmac"
	"crypto/sha512"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
)

// userType is the only type of principal that there is.
const userType = "User"

// TokenHMAC returns the secret of a delegation token: what its holder logs in with, in Base64, as
// the password.
func TokenHMAC(secretKey, id string) []byte {
	h := hmac.New(sha512.New, []byte(secretKey))
	h.Write([]byte(id))
	return h.Sum(nil)
}

// tokens are the settings of delegation tokens.
type tokens struct {
	secretKey       string // "": there are no tokens
	renewMs, lifeMs int64
}

func tokensOf(s *config.Static) *tokens {
	return &tokens{
		s.String("delegation.token.secret.key"), s.Int64("delegation.token.expiry.time.ms"),
		s.Int64("delegation.token.max.lifetime.ms"),
	}
}

// addCapped adds a duration to a time, and stays at the last time there is.
func addCapped(nowMs, durationMs int64) int64 {
	if nowMs > math.MaxInt64-durationMs {
		return math.MaxInt64
	}
	return nowMs + durationMs
}

// createToken decides CreateDelegationToken (KIP-48). Whether the requester may create a token for
// another owner is the caller's to check.
func (t *tokens) createToken(
	in Input, q *kmsg.CreateDelegationTokenRequest,
) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.CreateDelegationTokenResponse)
	owner := in.user
	if q.OwnerPrincipalName != nil && *q.OwnerPrincipalName != "" {
		owner = clone(*q.OwnerPrincipalName)
	}
	r.PrincipalType, r.PrincipalName = userType, owner
	r.TokenRequesterPrincipalType = userType
	r.TokenRequesterPrincipalName = in.user
	if t.secretKey == "" {
		r.ErrorCode = int16(protocol.DelegationTokenAuthDisabled)
		return r, nil
	}
	if q.OwnerPrincipalType != nil && *q.OwnerPrincipalType != "" &&
		*q.OwnerPrincipalType != userType {
		r.ErrorCode = int16(protocol.InvalidPrincipalType)
		return r, nil
	}
	token := DelegationToken{
		Owner:     userType + ":" + owner,
		Requester: userType + ":" + in.user,
		IssuedMs:  in.NowMs,
	}
	for i := range q.Renewers {
		if q.Renewers[i].PrincipalType != userType {
			r.ErrorCode = int16(protocol.InvalidPrincipalType)
			return r, nil
		}
		token.Renewers = append(token.Renewers, userType+":"+q.Renewers[i].PrincipalName)
	}
	life := t.lifeMs
	if q.MaxLifetimeMillis > 0 {
		life = min(life, q.MaxLifetimeMillis)
	}
	token.MaxMs = addCapped(in.NowMs, life)
	token.ExpiresMs = min(token.MaxMs, addCapped(in.NowMs, t.renewMs))
	for token.ID == "" || in.Image.DelegationToken(token.ID) != nil {
		token.ID = newUUID(in.Rand).String()
	}
	r.IssueTimestamp = token.IssuedMs
	r.ExpiryTimestamp = token.ExpiresMs
	r.MaxTimestamp = token.MaxMs
	r.TokenID = token.ID
	r.HMAC = TokenHMAC(t.secretKey, token.ID)
	return r, in.Image.withSecurityFeature([]Record{&TokenRecord{token}})
}

// findToken returns the token with a secret.
func (t *tokens) findToken(in Input, secret []byte) (*DelegationToken, protocol.Code) {
	if t.secretKey == "" {
		return nil, protocol.DelegationTokenAuthDisabled
	}
	for token := range in.Image.DelegationTokens() {
		if hmac.Equal(secret, TokenHMAC(t.secretKey, token.ID)) {
			return token, protocol.None
		}
	}
	return nil, protocol.DelegationTokenNotFound
}

// mayRenew reports whether a user may change the expiry time of a token.
func (t *DelegationToken) mayRenew(user string) bool {
	who := userType + ":" + user
	return t.Owner == who || slices.Contains(t.Renewers, who)
}

// Expired says whether a token is no longer valid.
func (t *DelegationToken) Expired(nowMs int64) bool {
	return t.MaxMs < nowMs || t.ExpiresMs < nowMs
}

// changeExpiry returns the record that lets a token expire at another time.
func (t *DelegationToken) changeExpiry(expiresMs int64) []Record {
	changed := *t
	changed.ExpiresMs = expiresMs
	return []Record{&TokenRecord{changed}}
}

// renewToken decides RenewDelegationToken.
func (t *tokens) renewToken(
	in Input, q *kmsg.RenewDelegationTokenRequest,
) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.RenewDelegationTokenResponse)
	token, code := t.findToken(in, q.HMAC)
	switch {
	case token == nil:
	case token.Expired(in.NowMs):
		code = protocol.DelegationTokenExpired
	case !token.mayRenew(in.user):
		code = protocol.DelegationTokenOwnerMismatch
	}
	if code != protocol.None {
		r.ErrorCode = int16(code)
		return r, nil
	}
	period := t.renewMs
	if q.RenewTimeMillis > 0 {
		period = min(period, q.RenewTimeMillis)
	}
	r.ExpiryTimestamp = min(token.MaxMs, addCapped(in.NowMs, period))
	return r, token.changeExpiry(r.ExpiryTimestamp)
}

// expireToken decides ExpireDelegationToken. A negative period removes the token at once.
func (t *tokens) expireToken(
	in Input, q *kmsg.ExpireDelegationTokenRequest,
) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.ExpireDelegationTokenResponse)
	token, code := t.findToken(in, q.HMAC)
	if token != nil && !token.mayRenew(in.user) {
		code = protocol.DelegationTokenOwnerMismatch
	}
	switch {
	case code != protocol.None:
		r.ErrorCode = int16(code)
		return r, nil
	case q.ExpiryPeriodMillis < 0:
		r.ExpiryTimestamp = in.NowMs
		return r, []Record{&RemoveTokenRecord{token.ID}}
	case token.Expired(in.NowMs):
		r.ErrorCode = int16(protocol.DelegationTokenExpired)
		return r, nil
	}
	r.ExpiryTimestamp = min(token.MaxMs, addCapped(in.NowMs, q.ExpiryPeriodMillis))
	return r, token.changeExpiry(r.ExpiryTimestamp)
}

// removeExpiredTokens returns the records of one round of upkeep.
func removeExpiredTokens(in Input) []Record {
	var records []Record
	for t := range in.Image.DelegationTokens() {
		if t.Expired(in.NowMs) && len(records) < MaxRecordsPerUserOp {
			records = append(records, &RemoveTokenRecord{t.ID})
		}
	}
	return records
}
