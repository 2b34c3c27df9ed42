package tools

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/broker/brokertest"
	"weir/internal/testkit/testport"
)

// secured lets everybody do everything, but with ACLs and delegation tokens.
var secured = []brokertest.Option{
	brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
	brokertest.Set("super.users", "User:ANONYMOUS"),
	brokertest.Set("delegation.token.secret.key", "secret"),
	brokertest.Set("auto.create.topics.enable", "false"),
}

// TestScenarios compares the output of the commands with what Kafka's tools print. The scenarios in
// testdata run on a cluster, those in testdata/single on a broker that is also the controller.
func TestScenarios(t *testing.T) {
	everyday := []string{"acls", "configs", "consumer", "consumer-groups", "producer", "topics"}
	for name, steps := range readScenarios(t, "testdata/*.txt") {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && !slices.Contains(everyday, name) {
				t.Skip("make test-long plays all scenarios, each on a cluster of its own")
			}
			t.Parallel() // most of the time, commands wait
			cluster := servers{broker: brokertest.StartCluster(t, 3, secured...).Addrs()[0]}
			playIn(t, steps, cluster, t.TempDir())
		})
	}
}

func TestSingle(t *testing.T) {
	controller := testport.FreeAddress(t)
	b := brokertest.Start(t, brokertest.Set("node.id", "1"), brokertest.Set("process.roles", "broker,controller"),
		brokertest.Set("auto.create.topics.enable", "false"),
		brokertest.Set("group.share.min.heartbeat.interval.ms", "100"),
		brokertest.Set("group.share.heartbeat.interval.ms", "100"),
		brokertest.Set("cluster.id", "V2VpckNvbXBhdFRlc3RzMQ"), brokertest.Set("controller.listener.names",
			"CONTROLLER"),
		brokertest.Set("controller.quorum.voters", "1@"+controller),
		brokertest.Set("listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://"+controller))
	playAll(t, "testdata/single/*.txt", servers{b.Addr(), controller})
}

// TestOffline runs the commands that need no broker.
func TestOffline(t *testing.T) { playAll(t, "testdata/offline/*.txt", servers{}) }

// readScenarios returns the scenarios of a folder by name.
func readScenarios(t *testing.T, pattern string) map[string][]step {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios", err)
	}
	all := map[string][]step{}
	for _, file := range files {
		all[strings.TrimSuffix(filepath.Base(file), ".txt")] = readScenario(t, file)
	}
	return all
}

// playAll plays the scenarios of a folder one after the other, each in a working directory of its
// own.
func playAll(t *testing.T, pattern string, reference servers) {
	t.Helper()
	for name, steps := range readScenarios(t, pattern) {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			checkOutput(t, steps, play(t, steps, reference, dir, command))
		})
	}
}

// playIn plays a scenario without changing the working directory, which belongs to the process.
// Commands get the whole paths of their files instead.
func playIn(t *testing.T, steps []step, reference servers, dir string) {
	t.Helper()
	find := func(name string) string {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); name == "" || err != nil {
			return name
		}
		return path
	}
	outputs := play(t, steps, reference, dir, func(t *testing.T, i invocation) result {
		i.stdin = find(i.stdin)
		i.args = slices.Clone(i.args)
		for k, arg := range i.args {
			i.args[k] = find(arg)
		}
		return command(t, i)
	})
	for i := range outputs {
		outputs[i] = strings.ReplaceAll(outputs[i], "@dir/", "")
	}
	checkOutput(t, steps, outputs)
}

func checkOutput(t *testing.T, steps []step, outputs []string) {
	t.Helper()
	for i, got := range outputs {
		if want := steps[i].want; got != want {
			t.Errorf("%s\n%swant:\n%s", steps[i].line, got, want)
		}
	}
}

// command runs a command of Weir.
func command(t *testing.T, i invocation) result {
	t.Helper()
	c, ok := Find(i.name)
	if !ok {
		t.Fatalf("there is no command %s", i.name)
	}
	input := strings.NewReader("")
	if i.stdin != "" {
		text, err := os.ReadFile(i.stdin)
		if err != nil {
			t.Fatal(err)
		}
		input = strings.NewReader(string(text))
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out, err buffer
	code := c.Run(ctx, i.args, Streams{In: input, Out: &out, Err: &err})
	return result{out.String(), err.String(), code}
}

// buffer is a bytes.Buffer for several goroutines.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func (b *buffer) Reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.b.Reset()
}

// A tool that a signal ends prints no error on standard output, where scripts expect results.
func TestSignalPrintsNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, line := range []string{"kafka-topics --list", "kafka-groups --list", "kafka-acls --list"} {
		name, option, _ := strings.Cut(line, " ")
		c, ok := Find(name)
		if !ok {
			t.Fatal(name)
		}
		var out, failure bytes.Buffer
		c.Run(ctx, []string{"--bootstrap-server", testport.FreeAddress(t), option}, Streams{In: strings.NewReader(""), Out: &out, Err: &failure})
		if out.Len() > 0 {
			t.Errorf("%s prints %q", line, out.String())
		}
	}
}
