package v2

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// TestDenied sends requests for a topic that the proxy must not read or write.
func TestDenied(t *testing.T) {
	url, broker := startAPI(t, nil,
		brokertest.Set("authorizer.class.name",
			"org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("allow.everyone.if.no.acl.found", "true"))
	createTopic(t, broker, "secret 1")
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	rule := kadm.NewACLs().Topics("secret").Deny("User:ANONYMOUS").DenyHosts("*").
		Operations(kadm.OpRead, kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral)
	created, err := kadm.NewClient(client).CreateACLs(t.Context(), rule)
	if err != nil || created[0].Err != nil {
		t.Fatal(err, created)
	}
	for _, x := range []struct{ request, want string }{
		{`POST /topics/secret type=json.v2 {"records":[{"value":1}]}`, `403 v2 {"offsets":[{"partition":null,"offset":null,"error_code":40301,`},
		{`POST /consumers/g type=v2 {"name":"a"}`, `200 `},
		{`POST /consumers/g/instances/a/subscription type=v2 {"topics":["secret"]}`, `204 `},
		{`GET /consumers/g/instances/a/records`, `403 binary.v2 {"error_code":40301,`},
	} {
		if got := send(t, url, x.request, unique); !strings.HasPrefix(got, x.want) {
			t.Errorf("%s\ngot  %s\nwant %s", x.request, got, x.want)
		}
	}
}
