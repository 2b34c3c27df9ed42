package proxied

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

// No filter stops the ordinary work of a client: it produces, reads in a group, commits, and resumes there.
func TestEveryClientPassesEachFilter(t *testing.T) {
	b, second := compat.Start(t, "group.initial.rebalance.delay.ms=0"), compat.Start(t)
	keys := filepath.Join(t.TempDir(), "keys")
	check(t, os.WriteFile(keys, []byte("k1 "+base64.StdEncoding.EncodeToString(make([]byte, 32))), 0o600))
	const first, last, text = `{"n":1,"email":"ann@example.com"}`, `{"n":2}`, "not JSON"
	for name, keys := range map[string]string{
		"tenant":    "{prefix: team.}",
		"read-only": "{}",
		"access":    "{rules: [{keys: [Fetch], topics: [salaries]}, {topics: ['secret-*']}]}",
		"policy":    "{max-partitions: 3, max-retention-ms: 604800000}",
		"encrypt":   fmt.Sprintf("{topics: ['*'], readers: ['*'], key-file: %q}", keys),
		"mask":      "{rules: [{topics: ['*'], remove: [Email]}]}",
		"shadow":    fmt.Sprintf("{topics: ['*'], upstream: [%q]}", second.Addr),
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "proxy.yaml")
			check(t, os.WriteFile(file, fmt.Appendf(nil,
				"clusters: [{name: c, listen: '127.0.0.1:0', base-port: -1, upstream: [%q], filters: [{%s: %s}]}]", b.Addr, name, keys), 0o600))
			to := clients.Target{Bootstrap: compat.StartProxy(t, "--config", file)["c"]}
			writer, rounds := to, [][]string{{first, text}, {last}}
			want := slices.Clone(rounds)
			switch name {
			case "read-only":
				writer.Bootstrap = b.Addr
			case "mask": // the first round ends with a record that is omitted
				want[0] = []string{`{"n":1}`}
			}
			admin, err := kgo.NewClient(kgo.SeedBrokers(writer.Bootstrap))
			check(t, err)
			t.Cleanup(admin.Close)
			clients.Each(t, func(t *testing.T, c clients.Client) {
				t.Parallel()
				topic := compat.TopicName(t)
				created, err := kadm.NewClient(admin).CreateTopics(compat.WaitContext(t), -1, -1, nil, topic)
				check(t, errors.Join(err, created.Error()))
				for i, values := range rounds {
					for _, value := range values { // each in a batch of its own
						c.Produce(t, writer, topic, clients.Record{Value: value})
					}
					var got []string
					for _, r := range c.Consume(t, to, topic, topic, len(want[i])) {
						got = append(got, r.Value)
					}
					if !slices.Equal(got, want[i]) {
						t.Fatalf("round %d: read %q, want %q", i+1, got, want[i])
					}
				}
			})
		})
	}
}
