package proxy

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/proxy/filter"
	"weir/proxy/filter/access"
)

func TestAuditTrail(t *testing.T) {
	each(t, func(t *testing.T, v Cluster) {
		rules, err := access.New(access.Config{Rules: []access.Rule{{Topics: []string{"payroll"}}}})
		if err != nil {
			t.Fatal(err)
		}
		v.SASL, v.Filters = users(t, 0, "PLAIN"), []filter.Filter{rules}
		p, log := start(t, v, trio(t)[0].addr())
		if dial(t, p.Addr()).login("PLAIN", "alice", "wrong") == nil {
			t.Fatal("a wrong password is accepted")
		}
		c := dial(t, p.Addr())
		if err := c.login("PLAIN", "bob", "secret"); err != nil {
			t.Fatal(err)
		}
		c.ask(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("payroll")}}})
		p.Close()
		for _, want := range []string{
			`principal=User:alice address=127.* result=failed`,
			`principal=User:bob address=127.* operation=Metadata resource=Topic:payroll result=denied.* request=Metadata service=proxy topic=payroll`,
		} {
			if len(regexp.MustCompile(want).FindAllString(log.String(), -1)) != 1 {
				t.Errorf("want one line with %s:\n%s", want, log.String())
			}
		}
	})
}
