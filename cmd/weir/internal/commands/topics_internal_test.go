package commands

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker/brokertest"
)

// createWithKey creates a topic with one partition and one record.
func (s shell) createWithKey(topic, key string) {
	s.Helper()
	s.create(topic, 1)
	s.run(key+"\tvalue\n", func(ctx context.Context, o Options, std Streams) error { return Produce(ctx, o, std, topic, true) })
}

func TestInternalTopicsNeedFlag(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.createWithKey("_schemas", "anything")
	sh.createWithKey("own", `{"keytype":"NOOP","magic":0}`)
	sh.createWithKey("orders", `{"keytype":"uuid"}`)
	sh.session(func(ctx context.Context, s *Session) error {
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 1, -1)
		return s.admin.CommitAllOffsets(ctx, "billing", offsets)
	})
	remove := func(names ...string) func(context.Context, *Session) error {
		return func(ctx context.Context, s *Session) error { return s.DeleteTopics(ctx, names) }
	}
	dry, allowed := sh, sh
	dry.DryRun, allowed.AllowInternal = true, true
	for topic, c := range map[string]struct{ deleted, grown, trimmed string }{
		"_schemas":           {"no longer be decoded", "exactly one partition", "no longer be decoded"},
		"own":                {"no longer be decoded", "exactly one partition", "no longer be decoded"},
		"__consumer_offsets": {"loses its offsets", "would move to other partitions", "because it is internal"},
	} {
		grow := func(ctx context.Context, s *Session) error { return s.AddPartitions(ctx, topic, 60) }
		for _, sh := range []shell{dry, sh} {
			sh.contains(sh.try("", remove("orders", topic)), "error: nothing was changed", c.deleted, "--allow-internal")
			sh.contains(sh.try("", func(ctx context.Context, s *Session) error { return s.Trim(ctx, topic, nil, "1") }), "error: ", c.trimmed)
			sh.contains(sh.try("", func(ctx context.Context, s *Session) error { return s.EmptyTopics(ctx, []string{topic}) }),
				"error: ", c.trimmed)
		}
		sh.contains(sh.try("", grow), "error: nothing was changed", c.grown, "--allow-internal")
		if !strings.HasPrefix(topic, "__") {
			sh.contains(allowed.session(grow), "59 of them new")
			sh.contains(allowed.session(remove(topic)), "deleted with 1 offset")
			sh.contains(sh.try("", remove(topic)), "does not exist")
		}
	}
	for _, topic := range []string{"__transaction_state", "__share_group_state"} {
		sh.contains(sh.try("", remove(topic)), "--allow-internal")
	}
	sh.contains(allowed.session(remove("__consumer_offsets")), "deleted")
	sh.contains(sh.session(remove("orders")), "deleted with 1 offset")
}
