package commands

import (
	"context"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// createWithKey creates a topic with one partition and one record.
func (s shell) createWithKey(topic, key string) {
	s.Helper()
	s.create(topic, 1)
	s.run(key+"\tvalue\n", func(ctx context.Context, o Options, std Streams) error { return Produce(ctx, o, std, topic, true) })
}

func TestWarningOfSchemaLoss(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	const warning = "existing records that use the deleted schemas can no longer be decoded"
	for topic, c := range map[string]struct {
		key   string
		warns bool
	}{
		"_schemas": {"anything", true},
		"own":      {`{"keytype":"NOOP","magic":0}`, true},
		"orders":   {`{"keytype":"uuid"}`, false},
	} {
		sh.createWithKey(topic, c.key)
		remove := func(ctx context.Context, s *Session) error { return s.DeleteTopics(ctx, []string{topic}) }
		check := func(sh shell, command func(context.Context, *Session) error) {
			t.Helper()
			if text := sh.try("", command); strings.Contains(text, warning) != c.warns || strings.Contains(text, "error") {
				t.Errorf("topic %s:\n%s", topic, text)
			}
		}
		dry := sh
		dry.DryRun = true
		check(dry, func(ctx context.Context, s *Session) error { return s.Trim(ctx, topic, nil, "1") })
		check(dry, func(ctx context.Context, s *Session) error { return s.EmptyTopics(ctx, []string{topic}) })
		check(dry, remove)
		check(sh, remove)
		if text := sh.try("", remove); strings.Contains(text, warning) || !strings.Contains(text, "does not exist") {
			t.Errorf("topic %s after its deletion:\n%s", topic, text)
		}
	}
}
