package client

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Token is a delegation token. Times are milliseconds since 1970.
type Token struct {
	ID                   string
	HMAC                 []byte
	Owner, Requester     string
	Renewers             []string
	Issued, Expires, Max int64
}

func split(principal string) (kind, name string) {
	kind, name, _ = strings.Cut(principal, ":")
	return kind, name
}

// CreateToken creates a delegation token for an owner, or for the user if owner is "".
func (c *Client) CreateToken(
	ctx context.Context, owner string, renewers []string, lifetime int64,
) (*Token, error) {
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.MaxLifetimeMillis = lifetime
	if owner != "" {
		if version, err := c.newestVersion(ctx, req.Key()); err != nil {
			return nil, err
		} else if version < 3 {
			return nil, tooOld("Attempted to write a non-default ownerPrincipalType at version %d", version)
		}
		kind, name := split(owner)
		req.OwnerPrincipalType = &kind
		req.OwnerPrincipalName = &name
	}
	for _, r := range renewers {
		n := kmsg.NewCreateDelegationTokenRequestRenewer()
		n.PrincipalType, n.PrincipalName = split(r)
		req.Renewers = append(req.Renewers, n)
	}
	answer, err := c.Call(ctx, "createDelegationToken", req)
	if err != nil {
		return nil, err
	}
	r := answer.(*kmsg.CreateDelegationTokenResponse)
	if err := Failure(r.ErrorCode, nil); err != nil {
		return nil, err
	}
	return &Token{ID: r.TokenID, HMAC: r.HMAC, Owner: r.PrincipalType + ":" + r.PrincipalName,
		Requester: r.TokenRequesterPrincipalType + ":" + r.TokenRequesterPrincipalName, Renewers: renewers,
		Issued: r.IssueTimestamp, Expires: r.ExpiryTimestamp, Max: r.MaxTimestamp}, nil
}

// RenewToken renews a token, and returns its new expiry time.
func (c *Client) RenewToken(ctx context.Context, hmac []byte, period int64) (int64, error) {
	req := kmsg.NewPtrRenewDelegationTokenRequest()
	req.HMAC = hmac
	req.RenewTimeMillis = period
	answer, err := c.Call(ctx, "renewDelegationToken", req)
	if err != nil {
		return 0, err
	}
	r := answer.(*kmsg.RenewDelegationTokenResponse)
	return r.ExpiryTimestamp, Failure(r.ErrorCode, nil)
}

// ExpireToken makes a token expire after a period, and returns the expiry time.
func (c *Client) ExpireToken(ctx context.Context, hmac []byte, period int64) (int64, error) {
	req := kmsg.NewPtrExpireDelegationTokenRequest()
	req.HMAC = hmac
	req.ExpiryPeriodMillis = period
	answer, err := c.Call(ctx, "expireDelegationToken", req)
	if err != nil {
		return 0, err
	}
	r := answer.(*kmsg.ExpireDelegationTokenResponse)
	return r.ExpiryTimestamp, Failure(r.ErrorCode, nil)
}

// DescribeTokens returns the tokens of owners. Without owners, the result is empty, as in Kafka's
// tool. The tool sends an empty list, and only a null list would request all tokens that the user
// may see.
func (c *Client) DescribeTokens(ctx context.Context, owners []string) ([]Token, error) {
	req := kmsg.NewPtrDescribeDelegationTokenRequest()
	req.Owners = []kmsg.DescribeDelegationTokenRequestOwner{}
	for _, o := range owners {
		owner := kmsg.NewDescribeDelegationTokenRequestOwner()
		owner.PrincipalType, owner.PrincipalName = split(o)
		req.Owners = append(req.Owners, owner)
	}
	answer, err := c.Call(ctx, "describeDelegationToken", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeDelegationTokenResponse)
	var all []Token
	for _, d := range resp.TokenDetails {
		t := Token{ID: d.TokenID, HMAC: d.HMAC, Owner: d.PrincipalType + ":" + d.PrincipalName,
			Requester: d.TokenRequesterPrincipalType + ":" + d.TokenRequesterPrincipalName,
			Issued:    d.IssueTimestamp, Expires: d.ExpiryTimestamp, Max: d.MaxTimestamp}
		for _, r := range d.Renewers {
			t.Renewers = append(t.Renewers, r.PrincipalType+":"+r.PrincipalName)
		}
		all = append(all, t)
	}
	return all, Failure(resp.ErrorCode, nil)
}
