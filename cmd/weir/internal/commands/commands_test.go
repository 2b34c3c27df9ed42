package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// shell runs commands against one broker.
type shell struct {
	*testing.T
	Options
}

// run returns what a command prints on standard output. The address of the broker is replaced.
func (s shell) run(input string, command func(context.Context, Options, Streams) error) string {
	s.Helper()
	var out, errs bytes.Buffer
	if err := command(s.Context(), s.Options, Streams{strings.NewReader(input), &out, &errs}); err != nil {
		s.Fatalf("%v\n%s%s", err, out.String(), errs.String())
	}
	return strings.ReplaceAll(out.String(), s.Server, "SERVER")
}

func (s shell) session(f func(context.Context, *Session) error) string {
	s.Helper()
	return s.run("", func(ctx context.Context, o Options, std Streams) error {
		c, err := Connect(ctx, o, std)
		if err != nil {
			return err
		}
		defer c.Close()
		return f(ctx, c)
	})
}

func (s shell) create(topic string, partitions int32) {
	s.Helper()
	s.session(func(ctx context.Context, c *Session) error {
		return c.CreateTopic(ctx, NewTopic{Name: topic, Partitions: partitions, Replicas: 1})
	})
}

// await waits until a condition is true.
func (s shell) await(what string, isTrue func() bool) {
	s.Helper()
	for began := time.Now(); !isTrue(); <-time.After(10 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			s.Fatalf("not after a minute: %s", what)
		}
	}
}

func (s shell) want(got, want string) {
	s.Helper()
	if got != want {
		s.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestCommands(t *testing.T) {
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.want(sh.session(func(ctx context.Context, s *Session) error { return s.Topics(ctx) }), "SERVER: 0 topics\n")
	sh.want(sh.session(func(ctx context.Context, s *Session) error {
		return s.CreateTopic(ctx, NewTopic{Name: "orders", Partitions: 1, Replicas: 1,
			Settings: map[string]string{"retention.ms": "1d"}})
	}), "SERVER: topic orders created with 1 partition\n")

	produce := func(keys bool) func(context.Context, Options, Streams) error {
		return func(ctx context.Context, o Options, std Streams) error { return Produce(ctx, o, std, "orders", keys) }
	}
	consume := func(what Reading) func(context.Context, Options, Streams) error {
		what.Topic = "orders"
		return func(ctx context.Context, o Options, std Streams) error { return Consume(ctx, o, std, what) }
	}
	sh.run("one\ntwo\r\n", produce(false))
	sh.run("k\tthree", func(ctx context.Context, o Options, std Streams) error {
		var errs bytes.Buffer
		std.Err = &errs
		defer func() { sh.want(errs.String(), sh.Server+": 1 record written to topic orders\n") }()
		return produce(true)(ctx, o, std)
	})
	sh.run("k\t\xff", produce(true))
	sh.want(sh.run("", consume(Reading{})), "one\ntwo\nthree\n\xff\n")
	sh.want(sh.run("", consume(Reading{Keys: true, Count: new(3)})), "\tone\n\ttwo\nk\tthree\n")
	sh.want(sh.run("", consume(Reading{Since: time.Now().Add(-time.Hour), Count: new(1)})), "one\n")

	asJSON := sh
	asJSON.JSON = true
	lines := asJSON.run("", consume(Reading{}))
	asJSON.run(lines, produce(false))
	sh.want(sh.run("", consume(Reading{Keys: true})), strings.Repeat("\tone\n\ttwo\nk\tthree\nk\t\xff\n", 2))

	sh.want(sh.session(func(ctx context.Context, s *Session) error { return s.Topics(ctx) }),
		"SERVER: 1 topic\n\nTOPIC   PARTITIONS  REPLICAS  OFFSETS  PROBLEM\norders  1           1         8\n")
	sh.want(sh.session(func(ctx context.Context, s *Session) error { return s.Configs(ctx, nil, false) }),
		"SERVER: 1 config of 1 topic\n\nTOPIC   SETTING       VALUE     FROM\norders  retention.ms  86400000  topic\n")
	sh.want(sh.session(func(ctx context.Context, s *Session) error {
		return s.ChangeConfigs(ctx, "orders", []string{"retention.ms=7d", "segment.ms=1d12h", "retention.bytes=-1"})
	}), "SERVER: 3 configs of 1 topic\n\nTOPIC   SETTING          VALUE      FROM\n"+
		"orders  retention.bytes  -1         topic\norders  retention.ms     604800000  topic\n"+
		"orders  segment.ms       129600000  topic\n")
	sh.want(sh.session(func(ctx context.Context, s *Session) error {
		return s.ChangeConfigs(ctx, "orders", []string{"retention.ms=", "segment.ms=", "retention.bytes=", "cleanup.policy=compact"})
	}), "SERVER: 1 config of 1 topic\n\nTOPIC   SETTING         VALUE    FROM\n"+
		"orders  cleanup.policy  compact  topic\n")
}

func TestGroups(t *testing.T) {
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("orders", 1)
	sh.run("a\nb\nc\n", func(ctx context.Context, o Options, std Streams) error {
		return Produce(ctx, o, std, "orders", false)
	})
	c, err := kgo.NewClient(kgo.SeedBrokers(sh.Server))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}
	sh.want(sh.session(func(ctx context.Context, s *Session) error { return s.Groups(ctx) }),
		"SERVER: 1 group\n\nGROUP    STATE  LAG\nbilling  Empty  2\n")
	sh.want(regexp.MustCompile(`is \w+s old`).ReplaceAllString(sh.session(showBilling), "is AGE old"),
		"SERVER: group billing, state Empty, 1 partition; the oldest unread record is AGE old\n\n"+
			"TOPIC   PARTITION  COMMITTED  END  LAG\norders  0          1          3    2\n")
	sh.JSON = true
	var groups []groupRow
	text := sh.session(func(ctx context.Context, s *Session) error { return s.Groups(ctx) })
	err = json.Unmarshal([]byte(text), &groups)
	if err != nil || len(groups) != 1 || groups[0] != (groupRow{Name: "billing", State: "Empty", Lag: 2}) {
		t.Errorf("%v: %s", err, text)
	}
	sh.JSON = false
	sh.want(sh.session(func(ctx context.Context, s *Session) error { return s.DeleteGroups(ctx, []string{"billing"}) }),
		"SERVER: group billing deleted\n")
}

// hangUp returns the address of a server that closes each connection at once.
func hangUp(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	return l.Addr().String()
}

func TestMistakes(t *testing.T) {
	server := brokertest.Start(t).Addr()
	deaf := hangUp(t)
	impatient := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(impatient, []byte("default.api.timeout.ms=300\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		server, want string
		run          func(context.Context, *Session) error // nil if no broker answers
	}{
		{server, "topic nope does not exist at " + server, func(ctx context.Context, s *Session) error {
			return s.Topic(ctx, "nope")
		}},
		{server, "group nope does not exist at " + server, func(ctx context.Context, s *Session) error {
			return s.Group(ctx, "nope")
		}},
		{server, "use name=value", func(ctx context.Context, s *Session) error {
			return s.ChangeConfigs(ctx, "nope", []string{"x"})
		}},
		{deaf, "cannot connect to " + deaf, nil},
	} {
		o := Options{Server: c.server}
		if c.run == nil {
			o.Config = impatient
		}
		s, err := Connect(t.Context(), o, Streams{})
		if err == nil {
			err = c.run(t.Context(), s)
			s.Close()
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v does not contain %q", err, c.want)
		}
	}
}
