package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/broker/fault"
	"weir/proxy"
	"weir/proxy/filter"
)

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
	check := func(args string, lacks string, wants ...string) {
		t.Helper()
		code, out, errs := output(nil, strings.Fields("doctor --timeout 1m "+args)...)
		for _, want := range append(wants, "No problem found") {
			if code != 0 || !strings.Contains(out, want) || strings.Contains(out, lacks) {
				t.Errorf("%s: exit code %d, want 0 and %q without %q:\n%s%s", args, code, want, lacks, out, errs)
			}
		}
	}
	kafka.Produce("orders", brokertest.NewRecord{})
	kafka.Produce("other", brokertest.NewRecord{})
	check(b.Addr(), "Weir broker", "No findings")
	member, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	kafka.WaitPositions("billing")
	check(b.Addr(), "No findings", `notice starts-at-end (group "billing", topic "orders")`)
	check(b.Addr()+" --topic other", "starts-at-end", `No findings about topic "other"`)

	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{b.Addr()}, Listen: "127.0.0.1:0",
		Filters: []filter.Filter{withoutFindings{}}}}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	check(p.Addr(), "missing", "No findings", "need a Weir broker")

	kafka.Inject(brokertest.Fault{Keys: []string{"ListGroups"}, Times: fault.Always, Disconnect: true})
	check(b.Addr(), "No findings", "Findings may be missing: broker 1: ")
}
