//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/net/httproute"
	"weir/internal/testkit/testwait"
	"weir/proxy"
)

// accessFixture is a broker with everything that the rows of TestAccess refer to.
type accessFixture struct {
	*securedBroker
	alone  *securedBroker    // for the exceptions, because /reset needs all nodes in one process
	urls   map[string]string // by service
	values *strings.Replacer // of wildcards
}

func startProxyStatus(t *testing.T) (httproute.Router, string) {
	p := must(proxy.Start(proxy.Config{Logger: slog.New(slog.DiscardHandler),
		Clusters: []proxy.Cluster{{Name: "c", Upstream: []string{brokertest.Start(t).Addr()}, Listen: "127.0.0.1:0"}}}))
	t.Cleanup(func() { p.Close() })
	server := httptest.NewServer(p.Status())
	t.Cleanup(server.Close)
	return p.Status().(httproute.Router), server.URL
}

// restrictedName names a user who may use only the topic "visible".
func restrictedName(i int) string { return fmt.Sprint("restricted", i) }

const hiddenSchema = `{"schema":"{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"hidden_field\",\"type\":\"int\"}]}",` +
	`"metadata":{"properties":{"k":"v"}}}`

func newAccessFixture(t *testing.T, d demands, users int, proxyURL string) *accessFixture {
	login := plainLogin
	for i := range users {
		login += fmt.Sprintf(" user_%s=%q", restrictedName(i), anyPassword)
	}
	b := startSecuredBroker(t, d, login+";", "http.metrics.authentication.enable=true", "cluster.balance=off")
	alone := startSecuredBroker(t, d, "http.pprof.enable=true")
	pages, schemas, ctx := b.addresses["console_url"], b.addresses["schema_registry_url"], testwait.Context(t)
	f := &accessFixture{securedBroker: b, alone: alone, urls: map[string]string{"broker": pages, "exception": alone.addresses["console_url"],
		"console":  pages,
		"registry": schemas, "rest": b.addresses["rest_url"], "proxy": proxyURL}}

	must(b.CreateACLs(ctx, kadm.NewACLs().Allow("User:*").Topics("visible").Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)))
	f.addUser("hidden-user")
	for _, topic := range []string{"hidden-topic", "hidden-spare", "visible"} {
		must(b.CreateTopic(ctx, 1, 1, nil, topic))
		secrecy, _, _ := strings.Cut(topic, "-")
		must(b.kafka.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("17"), Value: []byte(`"` + secrecy + `-record"`)}).First())
	}
	member := b.client(kgo.ClientID("hidden-client"), kgo.ConsumerGroup("hidden-group"), kgo.ConsumeTopics("hidden-topic"), kgo.DisableAutoCommit())
	fetched := member.PollFetches(ctx)
	if err := member.CommitUncommittedOffsets(ctx); err != nil {
		t.Fatal(err)
	}
	must(b.CommitOffsets(ctx, "hidden-idle", kadm.OffsetsFromFetches(fetched)))
	memberID, _ := member.GroupMetadata()
	b.client(kgo.ConsumerGroup("hidden-late"), kgo.ConsumeTopics("hidden-topic"), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	testwait.Condition(t, "the group that skips a record has a finding", func() bool {
		_, page := b.admin.do("GET", pages+"/findings", "")
		return strings.Contains(page, "hidden-late")
	})

	var registered string
	for _, subject := range []string{"hidden-subject", "hidden-spare", ":.other:hidden-subject"} {
		registered = b.admin.expect("POST", schemas+"/subjects/"+subject+"/versions", hiddenSchema, 200, "guid")
	}
	b.admin.expect("POST", f.urls["rest"]+"/consumers/own", `{"name":"mine"}`, 200, "")

	f.values = strings.NewReplacer("{$}", "", "/static/", "/static/style.css", "{topic}", "hidden-topic", "{partition}", "0", "{offset}", "0",
		"{part}", "value", "{broker}", "1", "{cluster}", must(b.BrokerMetadata(ctx)).Cluster, "{name}", "compression.type",
		"{group}", "hidden-group", "{consumer}", memberID, "{instance}", "mine",
		"{context}", ".other", "{subject}", "hidden-subject", "{version}", "1", "{id}", "1", "{schema}", hiddenSchema,
		"{guid}", regexp.MustCompile(`[-0-9a-f]{36}`).FindString(registered),
		"{partitions}", `{"partitions":[{"topic":"hidden-topic","partition":0}]}`,
		"{offsets}", `{"offsets":[{"topic":"hidden-topic","partition":0,"offset":0}]}`,
		"{configs}", `{"data":[{"name":"compression.type","value":"gzip"}]}`,
		"{acl}", `{"resource_type":"TOPIC","resource_name":"t","pattern_type":"LITERAL","principal":"User:made","host":"*",`+
			`"operation":"READ","permission":"ALLOW"}`)
	return f
}

// addFollower starts broker 2, with a replica of the topic "visible".
func (f *accessFixture) addFollower() {
	f.join()
	must(f.AlterPartitionAssignments(f.t.Context(), kadm.AlterPartitionAssignmentsReq{"visible": {0: {1, 2}}}))
	testwait.Condition(f.t, "broker 2 is in sync", func() bool {
		_, text := f.admin.do("GET", f.urls["rest"]+"/topics/visible/partitions/0", "")
		return strings.Count(text, `"in_sync":true`) == 2
	})
}

func (f *accessFixture) addUser(name string) {
	must(f.AlterUserSCRAMs(f.t.Context(), nil, []kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: anyPassword}}))
}

// revokedUser returns a user who has used each service with all permissions. Then the user was deleted,
// or, without SASL, has lost its ACLs.
func (f *accessFixture) revokedUser() *visitor {
	v, ctx := f.visitor("revoked"), f.t.Context()
	f.addUser(v.name)
	must(f.CreateACLs(ctx, allowAll(v.name, "*")))
	for _, url := range []string{f.urls["broker"] + "/metrics", f.urls["console"] + "/topics/hidden-topic", f.urls["console"] + "/groups",
		f.urls["console"] + "/schemas", f.urls["console"], f.urls["registry"] + "/schemas/ids/1", f.urls["rest"] + "/topics/hidden-topic"} {
		v.await(url, 200)
	}
	if f.password {
		v.login.Mechanism = "SCRAM-SHA-256"
		must(f.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: v.name, Mechanism: kadm.ScramSha256}}, nil))
		v.await(f.urls["broker"]+"/metrics", 401)
	} else {
		must(f.DeleteACLs(ctx, allowAll(v.name, "*")))
		v.await(f.urls["broker"]+"/metrics", 403)
	}
	return v
}

// state changes with each change of the cluster, because metadata, schemas and groups are all in logs.
func (f *accessFixture) state() string {
	ctx := f.t.Context()
	topics := must(f.ListTopicsWithInternal(ctx)).Names()
	_, quorum := f.send(accessRow{service: "tag", method: "DescribeQuorum", target: "9999"}, f.admin)
	return regexp.MustCompile(`"HighWatermark":\d+`).FindStringSubmatch(quorum)[0] +
		string(must(json.Marshal([]any{must(f.ListStartOffsets(ctx, topics...)), must(f.ListEndOffsets(ctx, topics...))})))
}
