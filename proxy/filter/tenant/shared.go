package tenant

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

const whyShared = "The proxy denies this request, because it changes what all tenants share: brokers, users, quotas, " +
	"features, or their configs or ACLs. Ask the cluster's administrator, and change topics and groups in a separate request."

// protectShared returns the hooks that keep a tenant from what no prefix divides.
func protectShared() []filter.Hook {
	return slices.Concat(
		filter.DenyEffects(apis.ChangesCluster|apis.Replicates, whyShared),
		filter.DenyClusterWideTags(nil),
		[]filter.Hook{filter.OnResponse(withholdCreatedToken), filter.OnResponse(hideOthersTokens)},
	)
}

// Whoever has a token's secret can authenticate as its owner, and renew or expire the token. So a
// client gets only the secrets of its own user.

func isClient(x *filter.Exchange, principalType, name string) bool {
	return x.Client.Principal == principalType+":"+name
}

// withholdCreatedToken matters if the proxy authenticates to the brokers as a user of its own, who
// then owns the token.
func withholdCreatedToken(x *filter.Exchange, r *kmsg.CreateDelegationTokenResponse) error {
	if r.ErrorCode != 0 || isClient(x, r.PrincipalType, r.PrincipalName) {
		return nil
	}
	r.TokenID, r.HMAC = "", nil
	return filter.Refuse(protocol.DelegationTokenAuthorizationFailed, whyShared)
}

func hideOthersTokens(x *filter.Exchange, r *kmsg.DescribeDelegationTokenResponse) error {
	r.TokenDetails = slices.DeleteFunc(r.TokenDetails, func(t kmsg.DescribeDelegationTokenResponseTokenDetail) bool {
		return !isClient(x, t.PrincipalType, t.PrincipalName)
	})
	return nil
}
