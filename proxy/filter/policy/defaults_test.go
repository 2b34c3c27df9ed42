package policy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/broker/brokertest"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/filter"
	"weir/proxy/filter/tenant"
)

// The brokers of these tests have Kafka's defaults: one partition, one replica, and seven days.
const week = 604800000

func connect(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// through returns the address of a proxy with the policy, and after it other filters.
func through(t *testing.T, upstream string, c Config, others ...filter.Filter) string {
	t.Helper()
	f, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{
		Upstream: []string{upstream}, Listen: "127.0.0.1:0", BasePort: -1, Filters: append([]filter.Filter{f}, others...),
	}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p.Addr()
}

func topic(name string, partitions int32, replicas int16, configs ...string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas}
	for pair := range slices.Chunk(configs, 2) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: pair[0], Value: &pair[1]})
	}
	return t
}

func outcome(code int16, message *string) string {
	if message == nil {
		return protocol.Code(code).String()
	}
	return fmt.Sprintf("%s %s", protocol.Code(code), *message)
}

// create returns the outcome for each topic.
func create(t *testing.T, c *kgo.Client, topics ...kmsg.CreateTopicsRequestTopic) map[string]string {
	t.Helper()
	resp, err := (&kmsg.CreateTopicsRequest{Topics: topics, TimeoutMillis: 60000}).RequestWith(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, r := range resp.Topics {
		got[r.Topic] = outcome(r.ErrorCode, r.ErrorMessage)
	}
	return got
}

func wantTopics(t *testing.T, addr string, want ...string) {
	t.Helper()
	all, err := kadm.NewClient(connect(t, addr)).ListTopics(t.Context())
	if err != nil || !slices.Equal(all.Names(), want) {
		t.Errorf("the cluster has the topics %v (%v), want %v", all.Names(), err, want)
	}
}

func TestNewTopics(t *testing.T) {
	team, err := tenant.New(tenant.Config{Prefix: "team."})
	if err != nil {
		t.Fatal(err)
	}
	for _, versions := range []*kversion.Versions{kversion.Stable(), kversion.V2_1_0()} {
		b := brokertest.Start(t)
		create(t, connect(t, b.Addr()), topic("team.old", 1, 1))
		rules := Config{MinPartitions: 2, MaxPartitions: 10, MaxReplication: 1, MaxRetentionMs: 1000, Names: `[a-z]+`}
		cases := []struct {
			topic kmsg.CreateTopicsRequestTopic
			want  string
		}{
			{topic("explicit", 2, 1, "retention.ms", "1000"), "NONE"},
			{topic("replicas", 2, -1, "retention.ms", "1000"), "NONE"},
			{topic("compacted", 2, 1, "cleanup.policy", "compact"), "NONE"},
			{topic("old", -1, -1), "TOPIC_ALREADY_EXISTS"},
			{topic("invalid", 2, 1, "retention.ms", "soon"), "INVALID_CONFIG"},
			{topic("Name", 2, 1, "retention.ms", "1000"), "POLICY_VIOLATION A topic's name must match"},
			{topic("few", -1, 1, "retention.ms", "1000"), "POLICY_VIOLATION A topic must have at least 2 partitions, not 1."},
			{topic("many", 11, 1, "retention.ms", "1000"), "POLICY_VIOLATION A topic must have at most 10 partitions, not 11."},
			{topic("long", 2, 1, "retention.ms", "1001"), "POLICY_VIOLATION retention.ms must be at most 1000."},
			{topic("forever", 2, 1, "retention.ms", " -1"), "POLICY_VIOLATION retention.ms must be at most 1000."},
			{topic("inherits", 2, 1), "POLICY_VIOLATION retention.ms must be at most 1000, but the cluster's default is 604800000."},
			{topic("both", 2, 1, "cleanup.policy", "compact,delete"), "POLICY_VIOLATION retention.ms must be at most 1000, but"},
		}
		var topics []kmsg.CreateTopicsRequestTopic
		for _, c := range cases {
			topics = append(topics, c.topic)
		}
		got := create(t, connect(t, through(t, b.Addr(), rules, team), kgo.MaxVersions(versions)), topics...)
		for _, c := range cases {
			if !strings.HasPrefix(got[c.topic.Topic], c.want) {
				t.Errorf("%s: got %q, want %q", c.topic.Topic, got[c.topic.Topic], c.want)
			}
		}
		wantTopics(t, b.Addr(), "team.compacted", "team.explicit", "team.old", "team.replicas")
	}
}

func TestUnreadableDefaults(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("allow.everyone.if.no.acl.found", "true"))
	admin := kadm.NewClient(connect(t, b.Addr()))
	if _, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Topics("*").ResourcePatternType(kadm.ACLPatternLiteral).
		Allow("User:*").Operations(kadm.OpCreate, kadm.OpDescribe)); err != nil {
		t.Fatal(err)
	}
	got := create(t, connect(t, through(t, b.Addr(), Config{MaxPartitions: 3, MaxRetentionMs: week})),
		topic("a", -1, 1, "retention.ms", "1"), topic("b", 1, 1), topic("c", 1, -1, "retention.ms", "1"))
	if !strings.HasSuffix(got["a"], "DescribeConfigs on the topic). Specify the number.") || !strings.HasSuffix(got["b"], "). Set retention.ms.") {
		t.Errorf("got %q, want errors that ask for values", got)
	}
	wantTopics(t, b.Addr(), "c")
}

func TestAutoCreation(t *testing.T) {
	for _, versions := range []*kversion.Versions{kversion.Stable(), kversion.V0_10_2()} {
		b := brokertest.Start(t)
		create(t, connect(t, b.Addr()), topic("old", 1, 1))
		for name, rules := range map[string]Config{
			"replicas": {MinReplication: 3}, "retention": {MaxRetentionMs: 1}, "name": {Names: "o.*"},
			"ok": {MaxPartitions: 1, MaxRetentionMs: week, Names: "o.*"},
		} {
			q := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}, {Topic: new("old")}}}
			log, err := os.CreateTemp(t.TempDir(), "") // the proxy's goroutines write it
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = log.Close() })
			rules.Log = slog.New(slog.NewTextHandler(log, nil))
			c := connect(t, through(t, b.Addr(), rules), kgo.MaxVersions(versions))
			resp, err := q.RequestWith(t.Context(), c.SeedBrokers()[0])
			if err != nil {
				t.Fatal(err)
			}
			if logged, err := os.ReadFile(log.Name()); err != nil || strings.Contains(string(logged), "topic="+name) == (name == "ok") {
				t.Errorf("%s: logged %q (%v)", name, logged, err)
			}
			for _, got := range resp.Topics {
				if *got.Topic == "old" && got.ErrorCode != 0 || *got.Topic != "old" && *got.Topic != name {
					t.Errorf("%s: the client sees %s with error %d", name, *got.Topic, got.ErrorCode)
				}
			}
		}
		create(t, connect(t, b.Addr()), topic("zzz", 1, 1)) // follows the auto-creations in the metadata log
		wantTopics(t, b.Addr(), "ok", "old", "zzz")
	}
}

// No sequence of changes gives a topic that deletes a longer retention than the limit.
func TestChangedConfigs(t *testing.T) {
	b := brokertest.Start(t)
	create(t, connect(t, b.Addr()), topic("a", 1, 1, "retention.ms", "1000"))
	strict := kadm.NewClient(connect(t, through(t, b.Addr(), Config{MaxRetentionMs: 1000})))
	lenient := kadm.NewClient(connect(t, through(t, b.Addr(), Config{MaxRetentionMs: week})))
	for i, step := range []struct {
		admin       *kadm.Client
		replaces    bool
		op          kadm.IncrementalOp
		name, value string
		allowed     bool
	}{
		{strict, false, kadm.SetConfig, "retention.ms", "1001", false},
		{strict, true, kadm.SetConfig, "retention.ms", "1001", false},
		{strict, false, kadm.DeleteConfig, "retention.ms", "", false},
		{strict, true, kadm.SetConfig, "segment.ms", "100000", false},
		{strict, false, kadm.SetConfig, "segment.ms", "100000", true},
		{strict, false, kadm.AppendConfig, "cleanup.policy", "compact", true},
		{strict, false, kadm.SubtractConfig, "cleanup.policy", "delete", true},
		{strict, false, kadm.DeleteConfig, "retention.ms", "", true},
		{strict, false, kadm.AppendConfig, "cleanup.policy", "delete", false},
		{strict, false, kadm.SetConfig, "cleanup.policy", "delete", false},
		{strict, false, kadm.DeleteConfig, "cleanup.policy", "", false},
		{lenient, false, kadm.DeleteConfig, "cleanup.policy", "", true},
		{lenient, true, kadm.SetConfig, "segment.ms", "100000", true},
		{strict, true, kadm.SetConfig, "retention.ms", "1000", true},
	} {
		alter := step.admin.AlterTopicConfigs
		if step.replaces {
			alter = step.admin.AlterTopicConfigsState
		}
		results, err := alter(t.Context(), []kadm.AlterConfig{{Op: step.op, Name: step.name, Value: &step.value}}, "a")
		if err != nil || len(results) != 1 {
			t.Fatal(results, err)
		}
		if got := results[0].Err; step.allowed && got != nil || !step.allowed && !strings.HasPrefix(fmt.Sprint(got), "POLICY_VIOLATION") {
			t.Fatalf("step %d, %s=%s: got %v, want it allowed: %t", i, step.name, step.value, got, step.allowed)
		}
	}
	for _, alter := range []func(context.Context, []kadm.AlterConfig, ...int32) (kadm.AlterConfigsResponses, error){
		strict.AlterBrokerConfigs, strict.AlterBrokerConfigsState,
	} {
		for value, want := range map[string]error{"1000": nil, "-1": kerr.PolicyViolation} {
			results, err := alter(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: &value}, {Name: "min.insync.replicas", Value: new("1")}})
			if err != nil || len(results) != 1 || !errors.Is(results[0].Err, want) {
				t.Errorf("log.retention.ms=%s: got %v, %v, want %v", value, results, err, want)
			}
		}
	}
	wantTopics(t, b.Addr(), "a")
}

func TestReassignments(t *testing.T) {
	b := brokertest.Start(t)
	create(t, connect(t, b.Addr()), topic("old", 1, 1))
	c := connect(t, through(t, b.Addr(), Config{MinReplication: 3}))
	for want, replicas := range map[string][]int32{"NONE": {1}, "POLICY_VIOLATION A topic must have at least 3 replicas, not 2.": {1, 2}} {
		resp, err := (&kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 60000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "old", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}},
		}}).RequestWith(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		if p := resp.Topics[0].Partitions[0]; outcome(p.ErrorCode, p.ErrorMessage) != want {
			t.Errorf("%v: got %s, want %s", replicas, outcome(p.ErrorCode, p.ErrorMessage), want)
		}
	}
}
