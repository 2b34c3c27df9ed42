package rpk

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/cmd/weir/internal/commands"
	"weir/internal/report/status"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
)

// step is a command line, with its input after " < ", and a pattern for its output.
type step struct {
	command string
	code    int
	want    string
}

func runSteps(t *testing.T, environ []string, steps []step) {
	t.Helper()
	for _, s := range steps {
		args, in, _ := strings.Cut(s.command, " < ")
		var out strings.Builder
		code := Run(testwait.Context(t), strings.Fields(args),
			Process{Streams: commands.Streams{In: strings.NewReader(in), Out: &out, Err: &out}, Environ: environ, noWait: true})
		if code != s.code || !regexp.MustCompile("(?s)"+s.want).MatchString(out.String()) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", s.command, code, s.code, s.want, &out)
		}
	}
}

func TestCommands(t *testing.T) {
	t.Parallel()
	address := brokertest.Start(t).Addr()
	runSteps(t, []string{"RPK_BROKERS=127.0.0.1:0"}, []step{
		{"cluster info", 1, "cannot connect to 127.0.0.1:0"},
		{"cluster health", 1, "^rpk: unable to request cluster health"},
		{"--brokers " + address + " cluster status", 0, `CLUSTER\n.*BROKERS\n.*\n1\* `},
		{"-X brokers=127.0.0.1:0," + address + " cluster -X globals.dial_timeout=1s metadata -b", 0, "^ID +HOST +PORT\n"},
	})
	runSteps(t, []string{"REDPANDA_BROKERS=" + address}, []step{
		{"cluster health --watch --exit-when-healthy", 0, "\nHealthy: true\n"},
		{"cluster info", 0, "\nHealthy: true\n"},
		{"cluster health --format=json", 0, `"is_healthy":true`},
		{"topic create a b --partitions=2 -r1 -c cleanup.policy=delete,compact -c write.caching=true", 0, "write.caching is ignored.*\na +OK\nb +OK\n"},
		{"topic create a c", 1, "TOPIC_ALREADY_EXISTS.*already exists.*\nc +OK"},
		{"topic create a --if-not-exists", 0, `OK \(topic already exists`},
		{"topic create d -c retention=1", 1, "INVALID_CONFIG"},
		{"topic delete b d", 1, "b +OK\nd +UNKNOWN_TOPIC"},
		{"topic add-partitions a -n 1", 0, "a +OK"},
		{"topic describe d", 1, "UNKNOWN_TOPIC"},
		{"topic list", 0, "^NAME +PARTITIONS +REPLICAS\na +3 +1\nc +1 +1\n$"},
		{"topic alter-config a --set retention.ms=-1 -d cleanup.policy", 0, "a +OK"},
		{"topic describe a", 0, "PARTITIONS +3.*cleanup.policy +delete .*\nretention.ms +-1 +DYNAMIC_TOPIC_CONFIG"},
		{"topic create small -c segment.bytes=1000 -c compression.type=none", 0, "is read as 1048576.*small +OK"},

		{"topic produce a -p 2 -k k -H h:v < x\n\ny", 0, "Produced to partition 2 at offset 2"},
		{"topic produce a -p 9 < x", 1, "cannot produce"},
		{`topic produce new -f %k:%v\n < ` + "k:v\n", 0, "offset 0"},
		{"topic describe a -p", 0, `\n2 +1 +0 +\[1\] +0 +3\n`},
		{"topic consume a -n 1", 0, `"key": "k",\n  "value": "x".*"key": "h"`},
		{"topic consume a c -o :end -f %v,", 0, "^x,,y,$"},
		{"topic consume a -o -1 -p 2 -n 1 -f %v", 0, "^y$"},
		{"topic consume a -g g -n 2 -f %o", 0, "^01$"},
		{"topic consume a -g g -n 1 -f %o", 0, "^2$"},

		{"cluster config set kafka_batch_max_bytes 5000000", 0, "Successfully"},
		{"cluster config get kafka_batch_max_bytes", 0, "^5000000\n$"},
		{"cluster config set kafka_batch_max_bytes=", 0, "Successfully"},
		{"cluster config get kafka_batch_max_bytes", 0, "^1048588\n$"},
		{"cluster config get log_retention_ms", 0, "^604800000\n$"},
		{"cluster config set log_retention_ms -- -1", 0, "Successfully"},
		{"cluster config set retention_bytes null", 0, "Successfully"},
		{"cluster config set default_topic_partitions=3 retention_bytes=1", 0, "is ignored.*KAFKA_NUM_PARTITIONS=3[^\n]*\nSuccessfully[^\n]*\n$"},
		{"cluster config set default_topic_partitions many", 1, "must be an integer"},
		{"cluster config set default_topic_replications 3", 1, "KAFKA_DEFAULT_REPLICATION_FACTOR=3"},
		{"cluster config set auto_create_topics_enabled=maybe", 1, "either true or false"},
		{"cluster config set enable_metrics_reporter false", 0, "is ignored"},
		{"cluster config set enable_sasl true", 1, "cannot enforce"},
		{"cluster config set admin_api_require_auth true", 1, "cannot enforce"},

		{"acl user create a -p b", 1, `this image has only .*not "acl"`},
		{"topic delete -r .*", 1, "unknown shorthand flag"},
		{"topic list -X broker=a", 1, "does not support -X broker"},
		{"topic consume a -o @1", 1, "supports only"},
		{"cluster info --tls-enabled", 1, "cannot connect"},
		{"cluster info -X user=a -X pass=b", 1, "cannot connect"},
	})
}

// The property applies to all brokers, and takes precedence over their configs also after a restart.
func TestAutoCreation(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 2)
	run := func(id int32, steps ...step) {
		t.Helper()
		testwait.For(t, c.AwaitMetadata)
		runSteps(t, []string{"RPK_BROKERS=" + c.Broker(id).Addr()}, steps)
	}
	creates := func(id int32) bool {
		t.Helper()
		testwait.For(t, c.AwaitMetadata)
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Broker(id).Addr()))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		q := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("new")}}}
		resp, err := q.RequestWith(testwait.Context(t), client.SeedBrokers()[0])
		if err != nil {
			t.Fatal(err)
		}
		return resp.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code
	}
	run(1, step{"cluster config set auto_create_topics_enabled false", 0, "^Successfully"})
	if err := c.Stop(2); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, func(ctx context.Context) error { return c.Restart(ctx, 2) })
	run(2, step{"cluster config get auto_create_topics_enabled", 0, "^false\n$"})
	if creates(1) || creates(2) {
		t.Error("a topic was created")
	}
	run(1, step{"cluster config set auto_create_topics_enabled true", 0, "^Successfully"})
	testwait.Condition(t, "the topic's creation", func() bool { return creates(2) })
}

func TestHealthWithoutPermissions(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	runSteps(t, []string{"RPK_BROKERS=" + b.Addr()}, []step{
		{"cluster health", 0, `Healthy: true.*All nodes: \[1\].*lacks Describe`},
	})
}

// Init containers run these once, before their other commands.
func TestChecksWaitForLateBroker(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"info", "health"} {
		address := testport.FreeAddress(t)
		early, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		ctx, ended := testwait.Context(t), make(chan int, 1)
		go func() {
			defer early.Close()
			ended <- Run(ctx, []string{"cluster", command, "--brokers", address}, Process{Streams: commands.Streams{Out: &out, Err: &out}})
		}()
		for range 5 { // one attempt can open several connections
			if conn, err := early.Accept(); err == nil {
				conn.Close()
			}
		}
		early.Close()
		brokertest.Start(t, brokertest.Set("listeners", "PLAINTEXT://"+address))
		if code := <-ended; code != 0 {
			t.Errorf("%s: exit code %d:\n%s", command, code, &out)
		}
	}
}

func TestAdmin(t *testing.T) {
	t.Parallel()
	started := make(chan struct{})
	close(started)
	listen := func(c AdminConfig, address string) *Admin {
		c.Addresses, c.Environ, c.Log = []string{address}, []string{"TMPDIR=" + t.TempDir()}, slog.New(slog.DiscardHandler)
		c.Started, c.CheckServing = started, func() error { return context.Canceled }
		c.ReadStatus = func(context.Context) (*status.Cluster, error) {
			return &status.Cluster{Leader: 1,
				Members:  []status.Member{{ID: 1, Broker: status.Alive}, {ID: 2, Broker: status.Fenced}},
				Troubled: []status.Partition{{Topic: "a", Leader: -1, Replicas: []int32{2}}}}, nil
		}
		a := ListenAdmin(c)
		t.Cleanup(a.Close)
		return a
	}
	url := func(c AdminConfig) string { return listen(c, "127.0.0.1:0").servers[0].URLs()[0] }
	open := url(AdminConfig{})
	runSteps(t, nil, []step{
		{"cluster health --api-urls " + open, 10, `Healthy: false.*Nodes down: \[2\].*\(1\): \[kafka/a/0\]`},
		{"cluster health -X admin.hosts=" + url(AdminConfig{HidesTopics: true}), 10, `Leaderless partitions \(1\): \[\]`},
		{"cluster health --api-urls " + url(AdminConfig{RequiresAuth: true}), 1, "403"},
		{"cluster health --admin-api-tls-enabled --api-urls " + open, 1, "has no TLS"},
	})
	for path, want := range map[string]int{readyPath: 503, "/": 404, "/metrics": 404, "/v1/security/users": 404} {
		if _, err := getJSON(t.Context(), open+path, new(any)); err == nil || !strings.Contains(err.Error(), http.StatusText(want)) {
			t.Errorf("%s: got %v, want status %d", path, err, want)
		}
	}
	if second := listen(AdminConfig{}, strings.TrimPrefix(open, "http://")); len(second.servers) != 0 || second.localFile == "" {
		t.Errorf("on a busy port: got %+v, want only the saved address", second)
	}
}
