package doctorrun

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/broker/fault"
	"weir/internal/report/findings"
	"weir/proxy"
	"weir/proxy/filter"
	"weir/proxy/filter/access"
)

// run returns the report about a server.
func run(t *testing.T, server string, o Options) (string, error) {
	o.From.Server, o.Timeout = server, time.Minute
	var out strings.Builder
	err := Run(t.Context(), o, &out)
	return out.String(), err
}

// withoutFindings makes a broker look like Apache Kafka, which ignores the request for findings.
type withoutFindings struct{}

func (withoutFindings) Hooks() []filter.Hook {
	return []filter.Hook{filter.OnResponse(func(_ *filter.Exchange, r *kmsg.ListGroupsResponse) error {
		r.UnknownTags = kmsg.Tags{}
		return nil
	})}
}

func TestDoctorPrintsFindings(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	check := func(server, topic, lacks string, wants ...string) {
		t.Helper()
		out, err := run(t, server, Options{Topic: topic})
		for _, want := range append(wants, "No problem found") {
			if err != nil || !strings.Contains(out, want) || strings.Contains(out, lacks) {
				t.Errorf("%s: got the error %v, want none and %q without %q:\n%s", server, err, want, lacks, out)
			}
		}
	}
	kafka.Produce("orders", brokertest.NewRecord{})
	kafka.Produce("other", brokertest.NewRecord{})
	check(b.Addr(), "", "Weir broker", "No findings")
	member, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	kafka.WaitPositions("billing")
	check(b.Addr(), "", "No findings", `notice starts-at-end (group "billing", topic "orders")`)
	check(b.Addr(), "other", "starts-at-end", `No findings about topic "other"`)

	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{b.Addr()}, Listen: "127.0.0.1:0",
		Filters: []filter.Filter{withoutFindings{}}}}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	check(p.Addr(), "", "missing", "No findings", "need a Weir broker")

	kafka.Inject(brokertest.Fault{Keys: []string{"ListGroups"}, Times: fault.Always, Disconnect: true})
	check(b.Addr(), "", "No findings", "Findings may be missing: broker 1: ")
}

// loadingGroups gives only the findings about groups a gap.
type loadingGroups struct{}

func (loadingGroups) Hooks() []filter.Hook {
	return []filter.Hook{{Key: int16(kmsg.ListGroups), Response: func(_ *filter.Exchange, resp kmsg.Response) error {
		r := resp.(*kmsg.ListGroupsResponse)
		*r = *findings.NewGroupsResponse(r.Version, nil, findings.Status{Gaps: []string{"it is still loading groups"}})
		return nil
	}}}
}

// startDenyingProxy starts a proxy that denies the topic "secret".
func startDenyingProxy(t *testing.T, upstream string, more ...filter.Filter) *proxy.Proxy {
	t.Helper()
	denial, err := access.New(access.Config{Rules: []access.Rule{{Topics: []string{"secret"}}}})
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{upstream}, Listen: "127.0.0.1:0",
		Filters: append([]filter.Filter{denial}, more...)}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

func TestDoctorInventsNoFactsAndHidesNoGaps(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	p := startDenyingProxy(t, b.Addr(), loadingGroups{})
	app, err := kgo.NewClient(kgo.SeedBrokers(p.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	if _, err := app.Request(t.Context(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("secret")}}}); err != nil {
		t.Fatal(err)
	}
	_, _ = run(t, b.Addr(), Options{Topic: "typo"}) // only its requests matter
	out, _ := run(t, p.Addr(), Options{})
	for text, want := range map[string]bool{"typo": false, "secret": false, "broker 1: it is still loading groups": true} {
		if strings.Contains(out, text) != want {
			t.Errorf("%q in the output: got %t, want %t:\n%s", text, !want, want, out)
		}
	}
}

func TestAccessFilterHidesTheFactsOfDeniedTopics(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	p := startDenyingProxy(t, b.Addr())
	app, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	joined, err := (&kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{"public", "secret"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}).RequestWith(t.Context(), app)
	if err != nil || joined.ErrorCode != 0 {
		t.Fatalf("cannot join: %v, %+v", err, joined)
	}
	for address, want := range map[string]bool{b.Addr(): true, p.Addr(): false} {
		out, _ := run(t, address, Options{})
		if !strings.Contains(out, `"public"`) || strings.Contains(out, "secret") != want {
			t.Errorf("want a fact about public, and about secret: %t; got:\n%s", want, out)
		}
	}
}
