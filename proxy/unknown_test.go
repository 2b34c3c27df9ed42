package proxy

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/filter/access"
	"weir/proxy/filter/encrypt"
	"weir/proxy/filter/mask"
	"weir/proxy/filter/policy"
	"weir/proxy/filter/readonly"
)

// Even with pass-unknown, no unknown API key or version bypasses a protective filter.
func TestProtectiveFiltersPassNothingUnknown(t *testing.T) {
	f := newFake(t)
	f.answer = func(_ protocol.Header, req kmsg.Request) kmsg.Response {
		r := req.ResponseKind().(*kmsg.ApiVersionsResponse)
		r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 2, MaxVersion: 99}, {ApiKey: 999, MaxVersion: 1}}
		return r
	}
	f.run(t)
	created := func(f filter.Filter, err error) []filter.Filter {
		if err != nil {
			t.Fatal(err)
		}
		return []filter.Filter{f}
	}
	all := []string{"*"}
	readKey := func(string) ([]byte, error) { return []byte("k AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="), nil }
	for name, filters := range map[string][]filter.Filter{
		"none":      nil,
		"tenant":    team(t),
		"read-only": created(readonly.New(readonly.Config{})),
		"access":    created(access.New(access.Config{Rules: []access.Rule{{Keys: []string{"Fetch"}}}})),
		"policy":    created(policy.New(policy.Config{MaxPartitions: 1})),
		"mask":      created(mask.New(mask.Config{Rules: []mask.Rule{{Topics: all, Remove: []string{"a"}}}})),
		"encrypt":   created(encrypt.New(encrypt.Config{Topics: all, Readers: all, KeyFile: "keys"}, readKey, nil)),
	} {
		passes := filters == nil
		p, _ := start(t, Cluster{Filters: filters, PassUnknown: true}, f.addr())
		r := dial(t, p.Addr()).ask(version(kmsg.NewPtrApiVersionsRequest(), 3)).(*kmsg.ApiVersionsResponse)
		if (len(r.ApiKeys) == 2) != passes || (r.ApiKeys[0].MaxVersion == 99) != passes {
			t.Errorf("%s: %+v", name, r.ApiKeys)
		}
		c := &conn{cluster: p.clusters[0]}
		for _, h := range []protocol.Header{{Key: 999}, {Key: 2, Version: 99}} {
			if _, err := c.supportFor(h, filter.NewChain(filters...)); (err == nil) != passes {
				t.Errorf("%s: %+v: %v", name, h, err)
			}
		}
		// A newer client learns which version to use.
		got, err := c.supportFor(protocol.Header{Key: int16(kmsg.ApiVersions), Version: 99}, filter.NewChain(filters...))
		if err != nil || (got == unknownApiVersions) == passes {
			t.Errorf("%s: ApiVersions: %v, %v", name, got, err)
		}
	}
}
