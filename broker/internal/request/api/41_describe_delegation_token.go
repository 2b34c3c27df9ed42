package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
)

// DescribeDelegationToken (41), v1-3. Answered by any broker (KIP-48).
//
// Needs: a login; DESCRIBE on DelegationToken or DESCRIBE_TOKENS on User for tokens of others.
// Differs from Kafka: tokens that have expired are omitted immediately, not when the controller
// removes them.

// tokenCost estimates the memory for a token in the response, without its principals.
const tokenCost = 500

func describeDelegationToken(
	s *Server, c *Call, q *kmsg.DescribeDelegationTokenRequest,
) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeDelegationTokenResponse)
	secret := s.Config.String("delegation.token.secret.key")
	code := tokenProblem(c.Session)
	if code == protocol.None && secret == "" {
		code = protocol.DelegationTokenAuthDisabled
	}
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp, nil
	}
	wanted := func(t *controller.DelegationToken) bool {
		return q.Owners == nil || slices.ContainsFunc(q.Owners,
			func(o kmsg.DescribeDelegationTokenRequestOwner) bool {
				return concernsToken(t, o.PrincipalType+":"+o.PrincipalName)
			})
	}
	var tokens []*controller.DelegationToken
	cost := 0
	for t := range s.Image().DelegationTokens() {
		if wanted(t) && !t.Expired(s.Now().UnixMilli()) && s.mayDescribeToken(c.Session, t) {
			tokens = append(tokens, t)
			cost += tokenCost + 100*len(t.Renewers)
		}
	}
	if err := c.reserveAnswer(cost); err != nil {
		return nil, err
	}
	for _, t := range tokens {
		resp.TokenDetails = append(resp.TokenDetails, tokenDetail(t, secret))
	}
	return resp, nil
}

func tokenDetail(
	t *controller.DelegationToken, secret string,
) kmsg.DescribeDelegationTokenResponseTokenDetail {
	d := kmsg.NewDescribeDelegationTokenResponseTokenDetail()
	d.PrincipalType, d.PrincipalName, _ = strings.Cut(t.Owner, ":")
	d.TokenRequesterPrincipalType, d.TokenRequesterPrincipalName, _ = strings.Cut(t.Requester, ":")
	d.IssueTimestamp = t.IssuedMs
	d.ExpiryTimestamp = t.ExpiresMs
	d.MaxTimestamp = t.MaxMs
	d.TokenID = t.ID
	d.HMAC = controller.TokenHMAC(secret, t.ID)
	for _, r := range t.Renewers {
		renewer := kmsg.NewDescribeDelegationTokenResponseTokenDetailRenewer()
		renewer.PrincipalType, renewer.PrincipalName, _ = strings.Cut(r, ":")
		d.Renewers = append(d.Renewers, renewer)
	}
	return d
}
