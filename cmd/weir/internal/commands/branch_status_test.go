package commands

import (
	"context"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/client"
	"weir/config"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/filter"
)

// awaitStatus waits until the output of BranchStatus, with single spaces, matches a regular expression.
func (s shell) awaitStatus(topics, want string) {
	s.Helper()
	last := ""
	s.await(want, func() bool {
		got := s.try("", func(ctx context.Context, c *Session) error { return c.BranchStatus(ctx, regexp.MustCompile(topics)) })
		if got != last {
			s.Log(got)
		}
		last = got
		return regexp.MustCompile(want).MatchString(strings.Join(strings.Fields(got), " "))
	})
}

func (s shell) follow(source string) {
	s.session(func(ctx context.Context, c *Session) error {
		return c.AlterConfigs(ctx, client.BrokerResource, "", client.Properties{config.Follow: source}, nil)
	})
}

func TestBranchStatus(t *testing.T) {
	t.Parallel()
	source := brokertest.Start(t)
	old, sh := shell{t, Options{Server: source.Addr()}}, shell{t, Options{Server: brokertest.Start(t).Addr()}}
	for _, name := range []string{"a.b", "bills", "orders", "taken"} {
		old.produce("1\n2\n", Writing{Topic: name})
	}
	sh.create("a_b", 1)
	sh.create("taken", 1)
	sh.awaitStatus("", "0 topics .* error: the cluster does not follow another one")
	sh.follow(old.Server)
	sh.awaitStatus("", "a.b not-copied unknown cannot create the topic: .* bills following 0 orders following 0 "+
		"taken not-copied unknown this cluster already had .* error: there is a problem with 2 topics$")
	sh.awaitStatus("none", "error: no matching topic")
	sh.session(func(ctx context.Context, s *Session) error {
		return s.AlterConfigs(ctx, client.TopicResource, "bills", nil, []string{config.FollowState})
	})
	sh.awaitStatus("bills|orders", "2 topics from "+old.Server+" .* bills detached - orders following 0$")
	if err := source.Close(); err != nil {
		t.Fatal(err)
	}
	sh.JSON = true
	sh.awaitStatus("orders", `"state": "stalled", "lag": null, "problem": "partition 0: .* error: `)
}

func TestBranchStatusWithoutTopics(t *testing.T) {
	t.Parallel()
	old := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	old.create("orders", 1)
	for want, option := range map[string]brokertest.Option{
		"the source cluster does not respond: ":    brokertest.Set(config.Follow, hangUp(t)),
		"no topics .* match branch.topics=order$":  brokertest.Set(config.BranchTopics, "order"),
		"cannot load branch.command.config: open ": brokertest.Set("branch.command.config", t.TempDir()+"/none"),
	} {
		b := brokertest.Start(t, brokertest.Set(config.Follow, old.Server), option)
		shell{t, Options{Server: b.Addr()}}.awaitStatus("", "0 topics .*"+want)
	}
}

func TestBranchStatusOfRestrictedUser(t *testing.T) {
	t.Parallel()
	old, denyInSource := startWithDenial(t)
	sh, deny := startWithDenial(t)
	for _, name := range []string{"bills", "hidden", "orders", "unread"} {
		old.create(name, 1)
	}
	allowDescribe := func(topic string) *kadm.ACLBuilder { // and, by having an ACL, nothing else
		return kadm.NewACLs().Topics(topic).Operations(kadm.OpDescribe).Allow("User:ANONYMOUS").AllowHosts().
			ResourcePatternType(kadm.ACLPatternLiteral)
	}
	for topic, at := range map[string]shell{"unread": old, "bills": sh} {
		if _, err := kadm.NewClient(at.client()).CreateACLs(t.Context(), allowDescribe(topic)); err != nil {
			t.Fatal(err)
		}
	}
	denyInSource(kadm.NewACLs().Topics("unread").Operations(kadm.OpRead))
	deny(kadm.NewACLs().Topics("hidden").Operations(kadm.OpAll))
	sh.follow(old.Server)
	sh.awaitStatus("", "3 topics .* bills unknown unknown the user lacks DescribeConfigs on the topic orders following 0 "+
		"unread not-copied unknown the source cluster denies READ")
	deny(kadm.NewACLs().Clusters().Operations(kadm.OpDescribeConfigs))
	sh.awaitStatus("orders", "from another cluster .* orders following 0 .*error: .* lacks DescribeConfigs on the cluster$")
}

func TestBranchStatusWithoutSourceConfigs(t *testing.T) {
	t.Parallel()
	old, _ := startWithDenial(t)
	for _, name := range []string{"bills", "orders", "prices"} {
		old.create(name, 1)
	}
	allow := func(op kadm.ACLOperation, topics ...string) {
		acl := kadm.NewACLs().Topics(topics...).Operations(op).Allow("User:ANONYMOUS").AllowHosts().
			ResourcePatternType(kadm.ACLPatternLiteral)
		if _, err := kadm.NewClient(old.client()).CreateACLs(t.Context(), acl); err != nil {
			t.Fatal(err)
		}
	}
	allow(kadm.OpRead, "bills", "prices") // and, by having an ACL, nothing else
	sh := shell{t, Options{Server: brokertest.Start(t, brokertest.Set(config.Follow, old.Server)).Addr()}}
	sh.awaitStatus("", "prices following 0 error: the source cluster denies DESCRIBE_CONFIGS on 2 of the topics")
	sh.session(func(ctx context.Context, s *Session) error {
		return s.AlterConfigs(ctx, client.TopicResource, "bills", nil, []string{config.FollowState})
	})
	sh.awaitStatus("", "bills detached .* on 1 of the topics")
	allow(kadm.OpDescribeConfigs, "prices")
	if _, err := kadm.NewClient(sh.client()).DeleteTopic(t.Context(), "prices"); err != nil {
		t.Fatal(err)
	}
	sh.awaitStatus("", "prices following 0$")
}

// Broker 1 is the one that lists the source's topics, so another has to take over.
func TestBranchStatusWithOfflineBroker(t *testing.T) {
	t.Parallel()
	old := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	old.create("orders", 3)
	cluster := brokertest.StartCluster(t, 3)
	sh := shell{t, Options{Server: cluster.Broker(2).Addr()}}
	sh.follow(old.Server)
	sh.awaitStatus("", "orders following 0$")
	if err := cluster.Stop(1); err != nil {
		t.Fatal(err)
	}
	sh.awaitStatus("", "orders unknown unknown partition .: its leader is offline .* problem with 1 topic$")
}

type hookList []filter.Hook

func (h hookList) Hooks() []filter.Hook { return h }

func TestBranchStatusThroughProxy(t *testing.T) {
	t.Parallel()
	old := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	old.create("orders", 1)
	b := brokertest.Start(t, brokertest.Set(config.Follow, old.Server))
	for want, hooks := range map[string]hookList{
		"$":                           nil,
		" error: .* The proxy denies": filter.DenyClusterWideTags(nil),
		" error: .* only in its log$": {filter.OnResponse(func(_ *filter.Exchange, r *kmsg.DescribeClusterResponse) error {
			r.UnknownTags = kmsg.Tags{} // as from an older broker
			return nil
		})},
	} {
		shell{t, Options{Server: hooks.proxyTo(t, b.Addr())}}.awaitStatus("", "orders following 0"+want)
	}
}

func (h hookList) proxyTo(t *testing.T, upstream string) string {
	t.Helper()
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{upstream}, Listen: "127.0.0.1:0",
		Filters: []filter.Filter{h}}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p.Addr()
}

func TestBranchStatusWithAddedPartitions(t *testing.T) {
	t.Parallel()
	old := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	old.create("orders", 2)
	old.create("other", 1)
	var isPollCurrent atomic.Bool
	source := hookList{filter.OnResponse(func(_ *filter.Exchange, r *kmsg.MetadataResponse) error {
		if isPoll := len(r.Topics) > 1; isPoll && !isPollCurrent.Load() {
			for i := range r.Topics {
				r.Topics[i].Partitions = r.Topics[i].Partitions[:1]
			}
		}
		return nil
	})}.proxyTo(t, old.Server)
	b := brokertest.Start(t, brokertest.Set(config.Follow, source), brokertest.Set(config.BranchTopics, "orders"))
	sh := shell{t, Options{Server: b.Addr()}}
	sh.awaitStatus("", "orders stalled unknown .* has added partitions")
	isPollCurrent.Store(true)
	sh.awaitStatus("", "orders following 0$")
}

// The leader here must not be reported as offline while it waits for the source.
func TestBranchStatusWithFrozenSource(t *testing.T) {
	t.Parallel()
	old := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	old.create("orders", 1)
	var isFrozen atomic.Bool
	source := hookList{filter.OnResponse(func(*filter.Exchange, *kmsg.ListOffsetsResponse) error {
		if isFrozen.Load() {
			<-t.Context().Done()
		}
		return nil
	})}.proxyTo(t, old.Server)
	sh := shell{t, Options{Server: brokertest.Start(t, brokertest.Set(config.Follow, source)).Addr()}}
	sh.awaitStatus("", "orders following 0$")
	isFrozen.Store(true)
	sh.Config = t.TempDir() + "/client.properties"
	if err := os.WriteFile(sh.Config, []byte("default.api.timeout.ms=1000"), 0o600); err != nil {
		t.Fatal(err)
	}
	sh.awaitStatus("", "orders unknown unknown .* the source's end offset timed out")
}

func TestCopiedTopicLag(t *testing.T) {
	ends := kadm.ListedOffsets{"t": {0: {Offset: 5}, 1: {Offset: 9}, 2: {Offset: 1}, 3: {Offset: 2}}}
	source := map[client.TopicPartition]client.SourceEnd{}
	for p, offset := range []int64{8, 7, 5} {
		source[client.TopicPartition{Topic: "t", Partition: int32(p)}] = client.SourceEnd{Offset: offset}
	}
	measure := func(partitions int) copiedTopic {
		row := copiedTopic{Name: "t"}
		row.measure(partitions, source, ends)
		return row
	}
	if row := measure(3); row.Lag == nil || *row.Lag != 7 {
		t.Errorf("got %+v, want a lag of 7", row)
	}
	if row := measure(4); row.Lag != nil || row.State != copyUnknown {
		t.Errorf("with a missing end offset: %+v", row)
	}
	source[client.TopicPartition{Topic: "t", Partition: 3}] = client.SourceEnd{Offset: 2, Code: protocol.NetworkException}
	if row := measure(4); row.Lag != nil || row.State != copyStalled {
		t.Errorf("with a stale end offset: %+v", row)
	}
	source[client.TopicPartition{Topic: "t", Partition: 3}] = client.SourceEnd{Code: protocol.KafkaStorageError}
	if row := measure(4); !strings.Contains(row.Problem, "a disk is full") {
		t.Errorf("with a full disk: %+v", row)
	}
}
