package file

import (
	"fmt"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/report/balance"
	"weir/internal/report/scrub"
	"weir/protocol"
	"weir/proxy"
)

// filtered is a proxy with a client.
type filtered struct {
	t      *testing.T
	proxy  *proxy.Proxy
	client *kgo.Client
}

func startFiltered(t *testing.T, broker string, filters ...string) filtered {
	f := must(Read(write(t, fmt.Sprintf("clusters: [{name: c, upstream: ['%s'], listen: '127.0.0.1:0', mode: single, filters: [%s]}]",
		broker, strings.Join(filters, ", ")))))
	t.Cleanup(f.Close)
	p := must(proxy.Start(proxy.Config{Clusters: f.Clusters}))
	t.Cleanup(func() { p.Close() })
	client := must(kgo.NewClient(kgo.SeedBrokers(p.Addr()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(10*time.Millisecond)))
	t.Cleanup(client.Close)
	return filtered{t, p, client}
}

func (f filtered) send(q kmsg.Request) kmsg.Response {
	return must(f.client.SeedBrokers()[0].Request(f.t.Context(), q))
}

func (f filtered) create(topic string) [16]byte {
	return must(kadm.NewClient(f.client).CreateTopic(f.t.Context(), 1, 1, nil, topic)).ID
}

func (f filtered) produce(topic string) {
	must(f.client.ProduceSync(f.t.Context(), &kgo.Record{Topic: topic, Value: []byte(`{"phone":"PRIVATE"}`)}).First())
}

// expect verifies how many readable phone numbers a Fetch returns, and its error code.
func (f filtered) expect(id [16]byte, numbers int, code protocol.Code) {
	f.t.Helper()
	q, asked := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	asked.PartitionMaxBytes = 1 << 20
	q.Topics = []kmsg.FetchRequestTopic{{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	p := f.send(q).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if n := strings.Count(string(p.RecordBatches), "PRIVATE"); n != numbers || protocol.Code(p.ErrorCode) != code {
		f.t.Errorf("got %d numbers and %v, want %d and %v", n, protocol.Code(p.ErrorCode), numbers, code)
	}
}

func TestRulesMatchUnprefixedNames(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t).Addr()
	direct := startFiltered(t, b)
	id := direct.create("t.u.a")
	direct.produce("t.u.a")
	after := func(filter string) filtered { return startFiltered(t, b, "{tenant: {prefix: u.}}", tenantT, filter) }
	for _, name := range []string{"a", "u.a", "t.u.a"} {
		after(maskEntry(name, "phone")).expect(id, 0, protocol.None)
		after(accessEntry("{topics: ["+name+"]}")).expect(id, 0, protocol.TopicAuthorizationFailed)
	}
	after(maskEntry("b", "phone")).expect(id, 1, protocol.None)
	after(accessEntry("{allow: true, topics: [a]}, {topics: ['*']}")).expect(id, 0, protocol.TopicAuthorizationFailed)
}

// New records are encrypted, and stored plaintext is readable only with unencrypted: pass.
func TestEncryptAfterTenant(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t).Addr()
	plain := startFiltered(t, b, tenantT)
	id := plain.create("a")
	plain.produce("a")
	unprefixed := encryptEntry(t, "topics: [a, b]")
	f := startFiltered(t, b, tenantT, unprefixed)
	f.produce("a")
	f.produce("a") // now the topic id is known, and the filter decides by the start of the request
	plain.expect(id, 1, protocol.None)
	f.expect(id, 0, protocol.InvalidRecord)
	startFiltered(t, b, tenantT, encryptEntry(t, "topics: [a], unencrypted: pass")).expect(id, 3, protocol.None)
	startFiltered(t, b, tenantT, encryptEntry(t, "topics: [t.a], unencrypted: pass")).expect(id, 3, protocol.None)
	startFiltered(t, b, tenantT, encryptEntry(t, "topics: [t.a]")).expect(id, 0, protocol.InvalidRecord)

	id = plain.create("b")
	startFiltered(t, b, unprefixed, tenantT).produce("b")
	twice := startFiltered(t, b, unprefixed, tenantT, unprefixed)
	twice.produce("b")
	twice.expect(id, 2, protocol.None)
	plain.expect(id, 0, protocol.None)
}

func TestEmptyLists(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t).Addr()
	id := startFiltered(t, b).create("a")
	for _, key := range []string{"topics", "keys", "clients", "users"} {
		startFiltered(t, b, accessEntry("{allow: true, "+key+": []}, {topics: [a]}")).expect(id, 0, protocol.TopicAuthorizationFailed)
	}
	startFiltered(t, b, accessEntry("{keys: [], clients: [], topics: [a]}")).expect(id, 0, protocol.TopicAuthorizationFailed)
}

func TestMatchesAreCounted(t *testing.T) {
	t.Parallel()
	f := startFiltered(t, brokertest.Start(t).Addr(), accessEntry("{topics: [b]}, {allow: true, keys: [CreateTopics]}"),
		maskEntry("a", "$.phone, fone"), maskEntry("b", "phone"), encryptEntry(t, "topics: [a]"))
	id := f.create("a")
	for range 3 {
		f.produce("a")
	}
	f.expect(id, 0, protocol.None)
	page := httptest.NewRecorder()
	f.proxy.Status().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	for _, want := range []string{
		`rule_matches_total{cluster="c",filter="1",rule="1",type="access"} 0`,
		`rule_matches_total{cluster="c",filter="1",rule="2",type="access"} [1-9]`,
		`rule_matches_total{cluster="c",filter="2",rule="1",type="mask"} 1`,
		`rule_matches_total{cluster="c",filter="3",rule="1",type="mask"} 0`,
		`rule_matches_total{cluster="c",filter="4",rule="1",type="encrypt"} [1-9]`,
		`path_matches_total{cluster="c",filter="2",path="\$.phone",rule="1"} 3`,
		`path_matches_total{cluster="c",filter="2",path="fone",rule="1"} 0`,
	} {
		if !regexp.MustCompile("weir_proxy_" + want).Match(page.Body.Bytes()) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestPrivateTagsAreFiltered(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t).Addr()
	const denied = int16(protocol.ClusterAuthorizationFailed)
	for filter, want := range map[string][4]bool{ // is denied: DescribeLogDirs, a scrub, a move, a drain
		tenantT:                           {false, true, false, true},
		"{read-only: {clients: [kgo]}}":   {false, true, true, true},
		"{read-only: {clients: [other]}}": {},
		accessEntry("{topics: [a]}"):      {false, true, false, true},
		accessEntry("{allow: true, clients: [kgo]}, {topics: [a]}"): {},
	} {
		f := startFiltered(t, b, filter)
		describe := func(q kmsg.Request) bool { return f.send(q).(*kmsg.DescribeLogDirsResponse).ErrorCode == denied }
		reassign := func(c balance.Command) bool {
			q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			balance.Attach(&q.UnknownTags, c)
			return f.send(q).(*kmsg.AlterPartitionAssignmentsResponse).ErrorCode == denied
		}
		got := [4]bool{
			describe(kmsg.NewPtrDescribeLogDirsRequest()), describe(scrub.NewRequest(true)),
			reassign(balance.Command{}), reassign(balance.Command{Remove: []int32{99}}),
		}
		if got != want {
			t.Errorf("%s: denies %v, want %v", filter, got, want)
		}
	}
}

func TestMaskedClientsCannotCopyDeadLetters(t *testing.T) {
	t.Parallel()
	const copies, topic = "errors.deadletterqueue.copy.record.enable", "errors.deadletterqueue.topic.name"
	b := brokertest.Start(t).Addr()
	masked := startFiltered(t, b, maskEntry("a", "phone"), tenantT)
	exempt := startFiltered(t, b, "{mask: {rules: [{topics: [a], clients: [other], remove: [phone]}]}}", tenantT)
	for i, c := range []struct {
		client      filtered
		name, value string
		want        protocol.Code
	}{
		{masked, topic, "dlq.a", protocol.None},
		{masked, copies, " TRUE ", protocol.PolicyViolation},
		{exempt, copies, "true", protocol.None},
		{masked, topic, "dlq.b", protocol.PolicyViolation},
		{masked, copies, "false", protocol.None},
		{startFiltered(t, b, maskEntry("*", "phone")), copies, "true", protocol.None},
	} {
		resp := c.client.send(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.name, Value: &c.value}},
		}}}).(*kmsg.IncrementalAlterConfigsResponse)
		if code := protocol.Code(resp.Resources[0].ErrorCode); code != c.want {
			t.Errorf("step %d: %v, want %v", i, code, c.want)
		}
	}
	resp := masked.send(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: copies, Value: new("true")}},
	}}}).(*kmsg.AlterConfigsResponse)
	if code := protocol.Code(resp.Resources[0].ErrorCode); code != protocol.PolicyViolation {
		t.Errorf("AlterConfigs: %v", code)
	}
}
