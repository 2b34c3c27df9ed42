package file

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/filter"
	"weir/security/connect"
	"weir/security/securitytest"
)

// A group in a rule stands for its members, which are in the file or in another one.
func TestGroups(t *testing.T) {
	more := write(t, "- {name: admins, users: [root], member-of: [kafka-admins]}\n- {name: empty}\n")
	f, err := Read(write(t, `
clusters:
  - upstream: [a:1]
    listen: :1
    groups:
      - {name: staff, users: [ann, svc-*]}
    groups-file: `+more+`
    filters:
      - read-only: {except-users: [group:staff, group:admins, group:empty]}
`))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	chain := filter.NewChain(f.Clusters[0].Filters...)
	for _, c := range []struct {
		who    filter.Identity
		writes bool
	}{
		{filter.Identity{User: "ann"}, true},
		{filter.Identity{User: "svc-1"}, true},
		{filter.Identity{User: "root"}, true},
		{filter.Identity{User: "bob"}, false},
		{filter.Identity{User: "bob", Groups: []string{"kafka-admins"}}, true},
		{filter.Identity{User: "bob", Groups: []string{"admins", "staff"}}, false},
		{filter.Identity{User: "group:staff"}, false},
		{filter.Identity{}, false},
	} {
		x := &filter.Exchange{Key: int16(kmsg.CreateTopics)}
		x.Client.Identify(c.who)
		chain.Begin(x)
		if err := x.Before(); (err == nil) != c.writes {
			t.Errorf("%+v: %v", c.who, err)
		}
	}
	if err := os.WriteFile(more, []byte("[]"), 0o600); err != nil {
		t.Fatal(err)
	}
	if f.CurrentState() == f.ReadState() {
		t.Error("a change of the groups is not seen")
	}
}

func TestGroupProblems(t *testing.T) {
	bad := write(t, "- {name: staff}\n- {nome: x}\n")
	for text, want := range map[string]string{
		"filters: [{read-only: {users: [group:staff]}}]":                                        `4: group "staff" does not exist: add groups to the cluster`,
		"groups: [{name: a}, {name: b}]\n  filters: [{read-only: {users: [x, 'group:staff']}}]": `5: group "staff" does not exist: want one of a, b`,
		"groups: [{name: a}, {name: a}]":                                                        `4: group "a" is listed twice`,
		"groups: [{users: [a]}]":                                                                `4: a group needs a name`,
		"groups: [{name: a, users: ['[']}]":                                                     `4: group "a": "[": syntax error in pattern`,
		"groups: [{name: a, users: ['group:b']}, {name: b}]":                                    `4: group "a": "group:b" is a group: list its users here`,
		"groups-file: " + bad:                                                                   bad + `:2: unknown key "nome"`,
		"groups-file: /none":                                                                    "4: groups-file: open /none",
		"filters: [{access: {rules: [{users: ['']}]}}]":                                         "4: filter access: rule 1: a user has no name",
	} {
		err := Check(write(t, "clusters:\n- upstream: [a:1]\n  listen: :1\n  "+text+"\n"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// A restriction for a group applies to a client that authenticates at the proxy with a token that
// does not list groups.
func TestTokenWithoutGroups(t *testing.T) {
	t.Parallel()
	issuer := securitytest.NewIssuer(t, "dave", "secret")
	f := must(Read(write(t, fmt.Sprintf(`clusters:
- {upstream: ['%s'], listen: '127.0.0.1:0', mode: single, sasl: {mechanisms: [OAUTHBEARER], settings-file: '%s'},
   groups-claim: groups, groups: [{name: g, member-of: [contractors]}], filters: [{read-only: {users: [group:g]}}]}
`, brokertest.Start(t).Addr(), properties(t, "sasl.oauthbearer.jwks.endpoint.url="+issuer.KeysURL(),
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer="+issuer.URL)))))
	defer f.Close()
	p := must(proxy.Start(proxy.Config{Clusters: f.Clusters}))
	defer p.Close()
	nc := must(net.Dial("tcp", p.Addr()))
	defer nc.Close()
	send := connect.Requests(nc, "test")
	must(send(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"}))
	must(send(&kmsg.SASLAuthenticateRequest{
		SASLAuthBytes: []byte("n,,\x01auth=Bearer " + issuer.Token("dave", time.Hour) + "\x01\x01"),
	}))
	resp := must(send(&kmsg.DeleteTopicsRequest{Version: 1, TopicNames: []string{"a"}})).(*kmsg.DeleteTopicsResponse)
	if code := protocol.Code(resp.Topics[0].ErrorCode); code != protocol.ClusterAuthorizationFailed {
		t.Errorf("the client gets %v", code)
	}
}
