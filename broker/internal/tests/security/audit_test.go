package security_test

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// All nodes together log each change once, and nothing for producers and consumers.
func TestAuditTrail(t *testing.T) {
	t.Parallel()
	ctx, log := t.Context(), &testbed.Lines{}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelError}))
	c, err := broker.StartCluster(ctx, 3, broker.ClusterConfig{Config: broker.Config{Logger: logger}, Dir: t.TempDir(), Set: []string{
		"listeners=SASL_PLAINTEXT://localhost:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config=" + testbed.PlainLogin,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
		"delegation.token.secret.key=hush-token", "logger.audit.level=INFO", "group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	}})
	must(c, err)
	defer c.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.SASL(plain.Auth{User: "admin", Pass: "hush-hush"}.AsMechanism()),
		kgo.TransactionalID("x"), kgo.ConsumerGroup("g"))
	must(cl, err)
	defer cl.Close()
	admin := kadm.NewClient(cl)
	for i, name := range []string{"a", "b", "c"} { // two of the nodes forward the request
		must(cl.Broker(i+1).Request(ctx, &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 3}}}))
	}
	must(nil, cl.BeginTransaction())
	must(cl.ProduceSync(ctx, &kgo.Record{Topic: "a"}, &kgo.Record{Topic: "b"}, &kgo.Record{Topic: "c"}).First())
	must(nil, cl.EndTransaction(ctx, kgo.TryCommit))
	cl.AddConsumeTopics("a")
	must(nil, cl.PollFetches(ctx).Err())
	must(nil, cl.LeaveGroupContext(ctx))

	offsets := kadm.Offsets{"a": {0: {Topic: "a", At: 1}}}
	must(admin.CommitOffsets(ctx, "g", offsets))
	must(admin.DeleteGroup(ctx, "g"))
	must(admin.DeleteRecords(ctx, offsets))
	must(admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("hush")}}, "a"))
	binding := kadm.NewACLs().Topics("a").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:bob").AllowHosts("*").Operations(kadm.OpRead)
	must(admin.CreateACLs(ctx, binding))
	must(admin.DeleteACLs(ctx, binding))
	one := cl.Broker(1)
	token, err := (&kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1}).RequestWith(ctx, one)
	must(token, err)
	must(one.Request(ctx, &kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: -1}))
	must(admin.DeleteTopic(ctx, "b"))
	for range 3 {
		logIn(t, c.Addrs()[1], "PLAIN", "\x00eve\n\x00hush-guess")
	}
	must(one.Request(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "weir.audit", Value: new("ERROR")}},
	}}}))
	must(one.Request(ctx, &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1})) // not logged any more
	must(nil, c.Close())

	want := []string{
		`principal=User:admin address=\S+:\d+ listener=SASL_PLAINTEXT operation=CreateTopics resource=Topic:a .*=ok`,
		`CreateTopics resource=Topic:b .*=ok`, `CreateTopics resource=Topic:c .*=ok`,
		`OffsetCommit resource=Group:g detail="topic=a partition=0 offset=1" result=ok`,
		`DeleteGroups resource=Group:g result=ok`,
		`DeleteRecords resource=Topic:a detail="partition=0 offset=1" result=ok`,
		`resource=Topic:a detail="set=retention.ms" result=failed reason=INVALID_CONFIG`,
		`CreateAcls resource=Topic:a detail="ALLOW READ .*User:bob" result=ok`,
		`DeleteAcls resource=Topic:a detail="ALLOW READ .*User:bob" result=ok`,
		`CreateDelegationToken resource=User:admin detail="token=` + token.TokenID,
		`ExpireDelegationToken resource=DelegationToken:` + token.TokenID,
		`DeleteTopics resource=Topic:b result=ok`,
		`principal="User:eve\\n" .*password"\n`, `principal="User:eve\\n" .* count=2`,
		`resource=BrokerLogger:1 detail="set=weir.audit" result=ok`,
	}
	text := log.String()
	for _, line := range want {
		if !regexp.MustCompile(line).MatchString(text) {
			t.Errorf("no line has %s", line)
		}
	}
	if t.Failed() || strings.Count(text, "logger=weir.audit") != len(want) || strings.Contains(text, "hush") {
		t.Errorf("want %d lines without secrets:\n%s", len(want), text)
	}
}

// A connection's later commits are logged by their effect, and their volume is bounded.
func TestAuditOfRepeatedOffsetResets(t *testing.T) {
	t.Parallel()
	ctx, log := t.Context(), &testbed.Lines{}
	c, err := broker.StartCluster(ctx, 1, broker.ClusterConfig{
		Config: broker.Config{Logger: slog.New(slog.NewTextHandler(log, nil))}, Dir: t.TempDir(),
		Set: []string{"listeners=PLAINTEXT://127.0.0.1:0", "offsets.topic.num.partitions=1"},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	connect := func() *kadm.Client {
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return kadm.NewClient(cl)
	}
	admin, other := connect(), connect()
	if _, err := admin.CreateTopic(ctx, 2, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	seen := 0
	// commit returns the offsets that the trail has gained.
	commit := func(by *kadm.Client, partition int32, offsets ...int64) (logged []string) {
		for _, at := range offsets {
			if err := by.CommitAllOffsets(ctx, "g", kadm.Offsets{"a": {partition: {Topic: "a", Partition: partition, At: at}}}); err != nil {
				t.Fatal(err)
			}
		}
		all := regexp.MustCompile(`OffsetCommit .*offset=(\d+)" result=ok`).FindAllStringSubmatch(log.String(), -1)
		for _, line := range all[seen:] {
			logged = append(logged, line[1])
		}
		seen = len(all)
		return logged
	}
	for i, step := range []struct {
		by        *kadm.Client
		partition int32
		offsets   []int64
		want      string
	}{
		{admin, 0, []int64{1, 2, 3, 4, 4}, "1"}, // like a consumer that assigns its own partitions
		{admin, 0, []int64{0, 2, 2, 3, 4, 5, 6}, "0 2 3 4"},
		{admin, 1, []int64{7, 8}, "7"},
		{other, 0, []int64{50}, "50"},
		{admin, 0, []int64{6}, "6"}, // it is backwards, although the connection repeats itself
	} {
		if got := strings.Join(commit(step.by, step.partition, step.offsets...), " "); got != step.want {
			t.Errorf("step %d: logged the offsets %q, want %q", i, got, step.want)
		}
	}
	const flaps = 400
	logged := len(commit(admin, 0, slices.Repeat([]int64{1, 2}, flaps/2)...))
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	if logged >= flaps || !regexp.MustCompile(`too many offset resets to list each" result=ok .*count=\d+`).MatchString(log.String()) {
		t.Errorf("%d lines for %d commits, or no summary", logged, flaps)
	}
}
