package proxy

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security/sasl"
)

// findTokenOwner returns the user to whom a delegation token belongs, with which the client has
// logged in at the broker. Clients with such a login may not ask for that, so the proxy logs in
// itself. The result is nil if it cannot, or if the broker does not tell.
func (c *conn) findTokenOwner(id string) *sasl.Identity {
	config := *c.cluster.config()
	if config.TokensMechanism == nil {
		return nil
	}
	config.UpstreamSASL = nil
	config.UpstreamMechanism = config.TokensMechanism
	upstream, err := c.cluster.dialWith(c.ctx, &config, c.forwarder.(*directForwarder).upstream.addr)
	owner := ""
	if err == nil {
		defer upstream.Close()
		err = upstream.SetDeadline(time.Now().Add(c.proxy.cfg.DialTimeout))
	}
	if err == nil {
		owner, err = upstream.askTokenOwner(id)
	}
	if err != nil {
		c.cluster.warnLimited("token owner", "the owner of a delegation token is unknown", "client",
			c.client.Remote, "error", err)
		return nil
	}
	return &sasl.Identity{Name: owner, HasUnknownGroups: true}
}

// askTokenOwner asks the broker for the owner of a token.
func (u *upstreamConn) askTokenOwner(id string) (owner string, err error) {
	q := kmsg.NewPtrDescribeDelegationTokenRequest()
	q.Version = 1 // every broker since Kafka 2.0 has it
	resp, err := u.roundTrip(q)
	if err != nil {
		return "", err
	}
	answer := resp.(*kmsg.DescribeDelegationTokenResponse)
	if answer.ErrorCode != 0 {
		return "", protocol.Code(answer.ErrorCode)
	}
	for i := range answer.TokenDetails {
		if t := &answer.TokenDetails[i]; t.TokenID == id && t.PrincipalType == "User" {
			return t.PrincipalName, nil
		}
	}
	return "", errors.New("the user of tokens-sasl is not authorized to describe the token")
}
