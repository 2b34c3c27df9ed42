package commands

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

// startWithDenial starts a broker that allows everything but what deny has denied.
func startWithDenial(t *testing.T, more ...brokertest.Option) (sh shell, deny func(*kadm.ACLBuilder)) {
	sh = shell{t, Options{Server: brokertest.Start(t, append(more,
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("allow.everyone.if.no.acl.found", "true"), brokertest.Set("offsets.topic.num.partitions", "1"),
		brokertest.Set("group.initial.rebalance.delay.ms", "0"))...).Addr()}}
	return sh, func(acl *kadm.ACLBuilder) {
		acl.ResourcePatternType(kadm.ACLPatternLiteral).MaybeDeny("User:ANONYMOUS").DenyHosts()
		if _, err := kadm.NewClient(sh.client()).CreateACLs(t.Context(), acl); err != nil {
			t.Fatal(err)
		}
	}
}

// A dry run changes nothing, and fails if the real run would.
func TestDryRunAgreesWithRealRun(t *testing.T) {
	t.Parallel()
	sh, deny := startWithDenial(t, brokertest.Set("delete.topic.enable", "false"))
	sh.create("t", 1)
	dry := sh
	dry.DryRun = true
	reset := func(group string) func(context.Context, *Session) error {
		return func(ctx context.Context, s *Session) error {
			return s.ResetGroup(ctx, Reset{Group: group, Topics: []string{"t"}, To: "end", Yes: true})
		}
	}
	dry.contains(dry.session(reset("new")), "1 offset would be changed")
	admin := kadm.NewClient(sh.client())
	if topics, err := admin.ListTopicsWithInternal(t.Context()); err != nil || len(topics) != 1 {
		t.Errorf("after a dry run, there are the topics %v, %v", topics.Names(), err)
	}
	sh.session(reset("new"))
	deny(kadm.NewACLs().Groups("denied").Operations(kadm.OpRead))
	allow := kadm.NewACLs().Groups("denied").Operations(kadm.OpDescribe).Allow("User:ANONYMOUS").AllowHosts()
	if _, err := admin.CreateACLs(t.Context(), allow.ResourcePatternType(kadm.ACLPatternLiteral)); err != nil {
		t.Fatal(err)
	}
	sh.session(func(ctx context.Context, s *Session) error {
		return s.SetPassword(ctx, "alice", false, Secret{Text: "secret"})
	})
	missing := Secret{File: filepath.Join(t.TempDir(), "missing")}
	for _, c := range []struct {
		want    string
		command func(context.Context, *Session) error
	}{
		{"lacks read on group denied", reset("denied")},
		{"delet", func(ctx context.Context, s *Session) error { return s.DeleteTopics(ctx, []string{"t"}) }},
		{"it is internal", func(ctx context.Context, s *Session) error { return s.Trim(ctx, "__consumer_offsets", nil, "end") }},
		{"missing", func(ctx context.Context, s *Session) error { return s.SetPassword(ctx, "alice", true, missing) }},
	} {
		for _, sh := range []shell{dry, sh} {
			sh.session(func(ctx context.Context, s *Session) error {
				if err := c.command(ctx, s); err == nil || !strings.Contains(strings.ToLower(err.Error()), c.want) {
					t.Errorf("with DryRun %v: got the error %v, want %q", sh.DryRun, err, c.want)
				}
				return nil
			})
		}
	}
	sh.session(func(ctx context.Context, s *Session) error { return s.DeleteUsers(ctx, []string{"alice", "alice"}) })
}

func TestDeleteRepeatedTopic(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	sh.contains(sh.session(func(ctx context.Context, s *Session) error { return s.DeleteTopics(ctx, []string{"t", "t"}) }),
		"topic t deleted")
}

// Classic groups reveal assigned topics that the user may not describe.
func TestGroupWithHiddenTopic(t *testing.T) {
	t.Parallel()
	sh, deny := startWithDenial(t)
	sh.produce("a\n", Writing{Topic: "open"})
	sh.produce("a\n", Writing{Topic: "secret"})
	member := sh.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("open", "secret"), kgo.DisableAutoCommit())
	for read := 0; read < 2; {
		fetches := member.PollFetches(testwait.Context(t))
		if read += fetches.NumRecords(); fetches.Err() != nil {
			t.Fatal(fetches.Err())
		}
	}
	deny(kadm.NewACLs().Topics("secret").Operations(kadm.OpAll))
	sh.contains(sh.session(func(ctx context.Context, s *Session) error { return s.Groups(ctx) }), "g      Stable  unknown")
	sh.contains(sh.session(func(ctx context.Context, s *Session) error { return s.Group(ctx, "g") }),
		"1 partition;", "lacks Describe on topic secret")
}
