package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testwait"
	"weir/proxy"
	"weir/proxy/filter"
)

// outcome is an exit code, and a text that the output has.
type outcome struct {
	code int
	text string
}

// everydayCommand is a row of TestEverydayFailures. Each row has a topic, a group and a user of its
// own, all named X.
type everydayCommand struct {
	line    string
	diesAt  kmsg.Key // the request that does the command's work
	offline outcome  // if X's partition has no leader
	denied  outcome  // if the user may only describe X; or not even that, if the text is "Describe on … X"
}

var (
	unaffected  = outcome{0, ""}
	failOffline = outcome{1, "it is offline: broker 3, which has its only replica, is offline"}
	unreachable = outcome{1, "unreachable"}
)

func needs(permission string) outcome { return outcome{1, "lacks " + permission} }

var everydayCommands = []everydayCommand{
	{"topics", kmsg.ListOffsets, outcome{0, "without a leader"}, outcome{0, "has the Describe permission are listed"}},
	{"topics X", kmsg.ListOffsets, outcome{0, "it is offline"}, needs("Describe on topic X")},
	{"topics create X-new", kmsg.CreateTopics, unaffected, needs("Create on topic X-new")},
	{"topics create X-new --dry-run", kmsg.CreateTopics, unaffected, needs("Create on topic X-new")},
	{"topics add-partitions X --total 2", kmsg.CreatePartitions, unaffected, needs("Alter on topic X")},
	{"topics set-replicas 1 X", kmsg.ListPartitionReassignments, unaffected, needs("Alter on the cluster")},
	{"topics trim X --before 1", kmsg.DeleteRecords, failOffline, needs("Delete on topic X")},
	{"topics empty X", kmsg.DeleteRecords, failOffline, needs("Delete on topic X")},
	{"topics empty X --dry-run", kmsg.ListOffsets, failOffline, needs("Delete on topic X")},
	{"topics delete X", kmsg.DeleteTopics, outcome{0, "an unknown number of offsets"}, needs("Delete on topic X")},
	{"topics delete X --dry-run", kmsg.ListOffsets, outcome{0, "an unknown number"}, needs("Delete on topic X")},
	{"topics redrive X --dry-run", kmsg.Fetch, failOffline, needs("Read on topic X")},
	{"configs X", kmsg.DescribeConfigs, unaffected, needs("DescribeConfigs on topic X")},
	{"configs X retention.ms=7d", kmsg.IncrementalAlterConfigs, unaffected, needs("AlterConfigs on topic X")},
	{"configs X retention.ms= --dry-run", kmsg.IncrementalAlterConfigs, unaffected, needs("AlterConfigs on topic X")},
	{"produce X", kmsg.Produce, failOffline, needs("Write on topic X")},
	{"consume X", kmsg.Fetch, failOffline, needs("Read on topic X")},
	{"consume X --last 1 --json", kmsg.Fetch, failOffline, needs("Read on topic X")},
	{"groups", kmsg.OffsetFetch, outcome{0, "is unknown"}, outcome{0, "has the Describe permission are listed"}},
	{"groups X", kmsg.OffsetFetch, outcome{0, "the end offset of 1 partition is unknown"}, needs("Describe on group X")},
	{"groups reset X --to end --yes", kmsg.OffsetCommit, failOffline, needs("Read on group X and on topic X")},
	{"groups reset X --to end --dry-run", kmsg.ListOffsets, failOffline, needs("Read on group X and on topic X")},
	{"groups delete X", kmsg.DeleteGroups, unaffected, needs("Delete on group X")},
	{"groups delete X --dry-run", kmsg.ListGroups, unaffected, needs("Delete on group X")},
	{"groups delete X --topic X", kmsg.OffsetDelete, unaffected, needs("Read on topic X")},
	{"users", kmsg.DescribeUserSCRAMCredentials, unaffected, needs("Describe on the cluster")},
	{"users add X-new", kmsg.AlterUserSCRAMCredentials, unaffected, needs("Describe on the cluster")},
	{"users set-password X", kmsg.AlterUserSCRAMCredentials, unaffected, needs("Describe on the cluster")},
	{"users delete X", kmsg.AlterUserSCRAMCredentials, unaffected, needs("Describe on the cluster")},
	{"acls", kmsg.DescribeACLs, unaffected, needs("Describe on the cluster")},
	{"acls allow X write --topic X", kmsg.CreateACLs, unaffected, needs("Alter on the cluster")},
	{"acls deny X write --topic X", kmsg.CreateACLs, unaffected, needs("Alter on the cluster")},
	{"acls delete X", kmsg.DeleteACLs, unaffected, needs("Describe on the cluster")},
	{"acls delete X --dry-run", kmsg.DescribeACLs, unaffected, needs("Alter on the cluster")},
	{"brokers", kmsg.DescribeLogDirs, outcome{0, "1 offline"}, outcome{0, "lacks Describe on the cluster"}},
	{"brokers remove 1 --cancel", kmsg.ListPartitionReassignments, unaffected, needs("Alter on the cluster")},
}

func rowName(row int) string { return fmt.Sprintf("x%02d", row) }

// Every everyday command meets the same five failures. It fails, or says what it has left out, and
// names the cause.
func TestEverydayFailures(t *testing.T) {
	t.Parallel()
	t.Run("broker down", func(t *testing.T) {
		t.Parallel()
		server := refusingAddress(t)
		checkColumn(t, func(everydayCommand) (string, outcome) { return server, outcome{1, "Nothing is listening"} }, nil)
	})
	t.Run("broker dies midway", func(t *testing.T) {
		t.Parallel()
		server := brokertest.Start(t, authorizer...).Addr()
		prepareRows(t, server, 1)
		checkColumn(t, func(c everydayCommand) (string, outcome) {
			want := unreachable
			if c.line == "brokers" { // to report such brokers is its job
				want.code = 0
			}
			return dyingBroker(t, server, c.diesAt), want
		}, nil)
	})
	t.Run("partition offline", func(t *testing.T) {
		if testing.Short() {
			t.Skip("needs a cluster")
		}
		t.Parallel()
		cluster := brokertest.StartCluster(t, 3, authorizer...)
		server := cluster.Broker(1).Addr()
		prepareRows(t, server, 3)
		if err := cluster.Stop(3); err != nil {
			t.Fatal(err)
		}
		testwait.Condition(t, "broker 3 is fenced", func() bool {
			_, out, _ := output(nil, "topics", "-b", server)
			return strings.Count(out, "without a leader") == len(everydayCommands)
		})
		checkColumn(t, func(c everydayCommand) (string, outcome) { return server, c.offline }, nil)
	})
	t.Run("permission denied", func(t *testing.T) {
		t.Parallel()
		server := brokertest.Start(t, authorizer...).Addr()
		prepareRows(t, server, 1)
		mustRun(t, server, "acls allow ANONYMOUS describe --topic x --group x --prefixed")
		for row, c := range everydayCommands {
			if strings.Contains(c.denied.text, "Describe on") && strings.HasSuffix(c.denied.text, " X") {
				mustRun(t, server, "acls deny ANONYMOUS describe --topic X --group X", rowName(row))
			}
		}
		mustRun(t, server, "acls allow admin all --cluster")
		checkColumn(t, func(c everydayCommand) (string, outcome) { return server, c.denied }, nil)
	})
	t.Run("output full", func(t *testing.T) {
		t.Parallel()
		server := brokertest.Start(t, append(authorizer, brokertest.Set("super.users", "User:ANONYMOUS"))...).Addr()
		prepareRows(t, server, 1)
		checkColumn(t, func(c everydayCommand) (string, outcome) {
			if c.diesAt == kmsg.Produce { // prints only on standard error
				return server, outcome{0, "1 record written"}
			}
			return server, outcome{1, syscall.ENOSPC.Error()}
		}, fullDisk{})
		for _, args := range [][]string{{"doctor", server}, {"cluster", "scrub", "-b", server}} {
			var errs bytes.Buffer
			if code := run(args, process{out: fullDisk{}, err: &errs}); code != 1 ||
				!strings.Contains(errs.String(), syscall.ENOSPC.Error()) {
				t.Errorf("weir %v: exit code %d, %s", args, code, errs.String())
			}
		}
	})
}

// A new command needs a row, and --dry-run if it deletes or resets something.
func TestEverydayCommandsAreCovered(t *testing.T) {
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		path, found := strings.TrimPrefix(c.CommandPath(), "weir "), false
		for _, row := range everydayCommands {
			found = found || strings.HasPrefix(row.line+" ", path+" ")
		}
		if !found {
			t.Errorf("everydayCommands has no row for weir %s", path)
		}
		if strings.Contains(" delete trim empty reset set-password configs ", " "+c.Name()+" ") && c.Flag("dry-run") == nil {
			t.Errorf("weir %s has no --dry-run", path)
		}
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	for _, c := range rootCommand(process{}).Commands() {
		if slices.ContainsFunc(shortCommands(process{}), func(short *cobra.Command) bool { return short.Name() == c.Name() }) &&
			c.Name() != "schemas" { // uses no broker; TestSchemasCommand has its failures
			check(c)
		}
	}
}

var authorizer = []brokertest.Option{
	brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
	brokertest.Set("allow.everyone.if.no.acl.found", "true"), brokertest.Set("offsets.topic.num.partitions", "1"),
}

// checkColumn runs all rows concurrently, because many wait for their timeout.
func checkColumn(t *testing.T, cell func(everydayCommand) (server string, want outcome), out io.Writer) {
	var running sync.WaitGroup
	for row, c := range everydayCommands {
		server, want := cell(c)
		args := append(testenv.Fields(strings.ReplaceAll(c.line, "X", rowName(row))), "-b", server)
		if want.text == unreachable.text || want == failOffline {
			args = append(args, "--command-config", writeFile(t, "client.properties", "default.api.timeout.ms=4000"))
		}
		want.text = strings.ReplaceAll(want.text, "X", rowName(row))
		running.Go(func() {
			var printed, errs bytes.Buffer
			code := run(args, process{in: strings.NewReader("line\n"), out: cmp.Or[io.Writer](out, &printed), err: &errs})
			if text := errs.String() + printed.String(); code != want.code || !strings.Contains(text, want.text) {
				t.Errorf("weir %s: exit code %d, want %d and %q:\n%.600s", c.line, code, want.code, want.text, text)
			}
		})
	}
	running.Wait()
}

func mustRun(t *testing.T, server, line string, name ...string) {
	t.Helper()
	args := append(testenv.Fields(strings.ReplaceAll(line, "X", strings.Join(name, ""))), "-b", server)
	if code, _, errs := output(nil, args...); code != 0 {
		t.Fatalf("weir %s: %s", line, errs)
	}
}

// prepareRows creates what the rows use. Each topic has a record, and its only replica on a broker.
func prepareRows(t *testing.T, server string, broker int32) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(server), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	create := kmsg.NewPtrCreateTopicsRequest()
	var records []*kgo.Record
	for row := range everydayCommands {
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: rowName(row), NumPartitions: -1,
			ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{broker}}}})
		records = append(records, &kgo.Record{Topic: rowName(row), Value: []byte("record")})
	}
	if _, err := create.RequestWith(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	if err := c.ProduceSync(testwait.Context(t), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for row, command := range everydayCommands {
		switch kind, _, _ := strings.Cut(command.line, " "); {
		case kind == "groups":
			mustRun(t, server, "groups reset X X --to start --yes", rowName(row))
		case kind == "users" && strings.HasSuffix(command.line, " X"):
			mustRun(t, server, "users add X --password secret", rowName(row))
		case strings.HasPrefix(command.line, "acls delete"):
			mustRun(t, server, "acls allow X write --transactional-id X", rowName(row))
		}
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// dying is a filter that closes the connection of a request, and of all requests after it.
type dying struct {
	at   kmsg.Key
	mu   sync.Mutex
	dead bool
}

func (d *dying) Hooks() []filter.Hook {
	return []filter.Hook{{Key: filter.EveryKey, Before: func(x *filter.Exchange) error {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.dead = d.dead || x.Key == int16(d.at); d.dead {
			return io.ErrClosedPipe
		}
		return nil
	}}}
}

// dyingBroker returns the address of a broker that dies at a request, for one client. It keeps its
// ports, so that the client's retries reach no other server.
func dyingBroker(t *testing.T, server string, at kmsg.Key) string {
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{server}, Listen: "127.0.0.1:0",
		Filters: []filter.Filter{&dying{at: at}}}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p.Addr()
}

// refusingAddress returns an address on which nothing listens, and which no other test can get: the
// local address of a connection.
func refusingAddress(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn.LocalAddr().String()
}
