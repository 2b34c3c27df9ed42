package file

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/protocol"
	"weir/security/connect"
	"weir/security/securitytest"
)

// The parts of a claim that is a string restrict a client, and grant nothing.
func TestGroupsInOneString(t *testing.T) {
	t.Parallel()
	issuer := securitytest.NewIssuer(t, "dave", "secret")
	sasl := "sasl: {mechanisms: [OAUTHBEARER], settings-file: '" + properties(t,
		"sasl.oauthbearer.jwks.endpoint.url="+issuer.KeysURL(), "sasl.oauthbearer.expected.audience=kafka",
		"sasl.oauthbearer.expected.issuer="+issuer.URL) + "'}"
	// The test issuer sets only the subject freely, so it serves as the groups claim.
	start := func(upstream, more string) string {
		return startFile(t, fmt.Sprintf(`clusters:
- {upstream: ['%s'], listen: '127.0.0.1:0', base-port: -1, groups-claim: sub, %s,
   groups: [{name: out, member-of: [contractors, temp workers]}, {name: in, member-of: [staff]}]}`, upstream, more))
	}
	const filters = "filters: [{read-only: {users: [group:out], except-users: [group:in]}}]"
	broker := brokertest.Start(t).Addr()
	for where, addr := range map[string]string{
		"proxy": start(broker, sasl+", "+filters), "upstream": start(start(broker, sasl), filters),
	} {
		for claim, isDenied := range map[string]bool{
			"staff contractors": true, "staff,contractors": true, "staff, temp workers": true, "staff guests": false,
		} {
			nc := must(net.Dial("tcp", addr))
			defer nc.Close()
			send := connect.Requests(nc, "test")
			must(send(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"}))
			must(send(&kmsg.SASLAuthenticateRequest{
				SASLAuthBytes: []byte("n,,\x01auth=Bearer " + issuer.Token(claim, time.Hour) + "\x01\x01"),
			}))
			resp := must(send(&kmsg.DeleteTopicsRequest{Version: 1, TopicNames: []string{"a"}})).(*kmsg.DeleteTopicsResponse)
			if code := protocol.Code(resp.Topics[0].ErrorCode); (code == protocol.ClusterAuthorizationFailed) != isDenied {
				t.Errorf("%q, authenticated at the %s: %v", claim, where, code)
			}
		}
	}
}
