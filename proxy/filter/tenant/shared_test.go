package tenant

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// The denial has the client's names, also for the topics in a mixed request.
func TestSharedConfigs(t *testing.T) {
	for other, isShared := range map[kmsg.ConfigResourceType]bool{
		kmsg.ConfigResourceTypeGroupConfig: false, kmsg.ConfigResourceTypeBroker: true,
		kmsg.ConfigResourceTypeBrokerLogger: true, kmsg.ConfigResourceTypeClientMetrics: true, 64: true,
	} {
		q := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}, {ResourceType: other, ResourceName: "1"},
		}}
		x := &filter.Exchange{Key: q.Key()}
		filter.NewChain(newFilter(t)).Begin(x)
		_, err := x.Request(q)
		var denial *filter.Refused
		if asRefused(err, &denial) != isShared {
			t.Fatalf("%v: %v", other, err)
		}
		if !isShared {
			continue
		}
		r := filter.Refusal(q, denial.Code, denial.Why).(*kmsg.IncrementalAlterConfigsResponse)
		if err := x.Response(r); err != nil || len(r.Resources) != 2 || r.Resources[0].ResourceName != "orders" ||
			r.Resources[1].ErrorCode != int16(protocol.ClusterAuthorizationFailed) || *r.Resources[1].ErrorMessage != whyShared {
			t.Errorf("%v: %+v, %v", other, r, err)
		}
	}
}

func TestTokensOfOthers(t *testing.T) {
	for user, isOwner := range map[string]bool{"ann": true, "bob": false, "": false} {
		created := &kmsg.CreateDelegationTokenResponse{PrincipalType: "User", PrincipalName: "ann", HMAC: []byte{1}}
		described := &kmsg.DescribeDelegationTokenResponse{TokenDetails: []kmsg.DescribeDelegationTokenResponseTokenDetail{
			{PrincipalType: "User", PrincipalName: "ann"},
		}}
		for _, r := range []kmsg.Response{created, described} {
			x := &filter.Exchange{Key: r.Key()}
			x.Client.Identify(filter.Identity{User: user})
			filter.NewChain(newFilter(t)).Begin(x)
			if err := x.Response(r); err != nil {
				t.Fatal(err)
			}
		}
		if (created.HMAC != nil) != isOwner || (created.ErrorCode == 0) != isOwner || (len(described.TokenDetails) == 1) != isOwner {
			t.Errorf("%q gets %+v and %+v", user, created, described)
		}
	}
}
