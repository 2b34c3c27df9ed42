package commands

import (
	"context"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// A broker says why it refuses a record, and the user reads that.
func TestRefusedRecord(t *testing.T) {
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.session(func(ctx context.Context, s *Session) error {
		return s.CreateTopic(ctx, NewTopic{Name: "t", Partitions: 1, Replicas: 1,
			Settings: map[string]string{"cleanup.policy": "compact"}})
	})
	var out strings.Builder
	err := Produce(t.Context(), sh.Options, Streams{strings.NewReader("without a key\n"), &out, &out}, "t", false)
	const want = "Compacted topic cannot accept message without key in topic partition t-0"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

// A topic that the user may not use is not reported as missing.
func TestForbiddenTopic(t *testing.T) {
	server := brokertest.Start(t,
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		brokertest.Set("super.users", "User:admin")).Addr()
	var out strings.Builder
	err := Produce(t.Context(), Options{Server: server}, Streams{strings.NewReader("x\n"), &out, &out}, "t", false)
	if err == nil || !strings.Contains(err.Error(), "User:ANONYMOUS lacks Describe on topic t") {
		t.Errorf("got the error %v", err)
	}
	sh := shell{t, Options{Server: server}}
	const refusal = "error: User:ANONYMOUS lacks Describe on the cluster at SERVER\n"
	sh.want(sh.try("", func(ctx context.Context, s *Session) error { return s.ShowUsers(ctx, nil) }), refusal)
	sh.want(sh.try("", func(ctx context.Context, s *Session) error { return s.ShowACLs(ctx, nil, Resources{}) }),
		refusal)
	if text := sh.try("", func(ctx context.Context, s *Session) error {
		return s.ShowBrokers(ctx, nil)
	}); !strings.Contains(text, " unknown  unknown") {
		t.Errorf("the sizes should be unknown:\n%s", text)
	}
}
