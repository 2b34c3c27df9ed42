package reset

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

// application starts a consumer that prints each record to out, and only then is done with it.
type application func(t *testing.T, address, reset string, out *os.File)

func applications(t *testing.T) map[string]application {
	python := packages.Pip(t, packages.ConfluentKafka, packages.KafkaPython2, packages.AIOKafka)
	node := packages.NPM(t, packages.KafkaJS)
	program := func(name string, args ...string) application {
		return func(t *testing.T, address, reset string, out *os.File) {
			cmd, log := exec.Command(name, slices.Concat(args, []string{address, reset})...), &bytes.Buffer{}
			cmd.Env = append(os.Environ(), "PYTHONPATH="+python, "NODE_PATH="+node)
			cmd.Stdout, cmd.Stderr = out, log
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("the end of its log:\n%s", log.Bytes()[max(log.Len()-2000, 0):])
				}
			})
			compat.Begin(t, cmd)
		}
	}
	all := map[string]application{"franz-go": slowFranz, "kafkajs": program("node", "testdata/slow.js"),
		"spring": program(filepath.Join("..", "java", "programs.sh"), "SlowListener")}
	for _, library := range []string{"confluent-kafka", "confluent-kafka-848", "kafka-python", "aiokafka"} {
		all[library] = program("python3", "testdata/slow.py", library)
	}
	return all
}

func slowFranz(t *testing.T, address, reset string, out *os.File) {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumerGroup("app"), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(map[string]kgo.Offset{"earliest": kgo.NewOffset().AtStart(), "latest": kgo.NewOffset().AtEnd()}[reset]),
		kgo.AutoCommitInterval(100*time.Millisecond), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	go func() {
		for t.Context().Err() == nil {
			client.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) {
				fmt.Fprintln(out, string(r.Value))
				<-time.After(100 * time.Millisecond) // the slow handler
			})
		}
	}()
}

// startEphemeral starts a broker whose fixtures have the empty topic orders.
func startEphemeral(t *testing.T, more ...string) ephemeral {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "topics.jsonl"), []byte(`{"topic":"orders"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	return startWithFixtures(t, dir, more...)
}

// One consumer lives through 50 tests. Most of them end while it is still busy with their last record.
func TestSlowConsumers(t *testing.T) {
	for name, start := range applications(t) {
		for _, reset := range []string{"earliest", "latest"} {
			t.Run(name+"/"+reset, func(t *testing.T) {
				t.Parallel()
				b := startEphemeral(t)
				out := newResults(t)
				start(t, b.Address, reset, out)
				b.call(t, "/groups/wait?timeout_ms=300000", `{"group":"app","until":"positions"}`)
				var latencies []time.Duration
				for round := range 50 {
					if latency := b.runTest(t, round, out.Name()); latency > 0 {
						latencies = append(latencies, latency)
					}
				}
				if slices.Sort(latencies); len(latencies) > 0 {
					t.Logf("from a reset to the first record: median %v, maximum %v", latencies[len(latencies)/2], slices.Max(latencies))
				}
			})
		}
	}
}

// runTest returns the time from its reset to its first record, or 0 if it has not measured that.
func (b ephemeral) runTest(t *testing.T, round int, results string) (latency time.Duration) {
	began := time.Now()
	compat.Reset(t, b.Reset)
	var want []string
	for i := range []int{1, 1, 3, 2, 2, 1, 2}[round%7] { // the log becomes as long as before, longer and shorter
		want = append(want, fmt.Sprintf("%d/%d", round, i))
		b.call(t, "/records/write", `{"topic":"orders","records":[{"value":"`+want[i]+`"}]}`)
	}
	handled := func() []string {
		text, err := os.ReadFile(results)
		if err != nil {
			t.Fatal(err)
		}
		return slices.DeleteFunc(strings.Fields(string(text)), func(v string) bool { return !strings.HasPrefix(v, fmt.Sprint(round, "/")) })
	}
	if round%4 == 3 {
		b.call(t, "/groups/wait", `{"group":"app","until":"caught_up"}`)
		if got := handled(); !slices.Equal(got, want) {
			t.Errorf("test %d: the wait has returned after only %q", round, got)
		}
	}
	var got []string
	var unearned int
	for tick, ctx := time.Tick(10*time.Millisecond), compat.WaitContext(t); !slices.Contains(got, want[len(want)-1]) && ctx.Err() == nil; <-tick {
		var group struct{ Partitions []struct{ Committed int } }
		if err := json.Unmarshal(b.call(t, "/groups/describe", `{"group":"app"}`), &group); err != nil {
			t.Fatal(err)
		}
		if got = handled(); len(got) > 0 && latency == 0 && round%4 != 3 {
			latency = time.Since(began)
		}
		if len(group.Partitions) > 0 && group.Partitions[0].Committed > len(got) {
			unearned = group.Partitions[0].Committed
		}
	}
	if unearned > 0 {
		t.Errorf("test %d: offset %d was committed before its records were handled", round, unearned)
	}
	if !slices.Equal(got, want) {
		t.Errorf("test %d: the consumer has handled %q, want %q", round, got, want)
	}
	return latency
}

// With group.remove.disconnected.members, the successor of a killed consumer need not wait for its session timeout.
func TestHotReload(t *testing.T) {
	all := applications(t)
	for _, name := range []string{"confluent-kafka", "confluent-kafka-848", "kafkajs"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startEphemeral(t, "--set", "group.remove.disconnected.members=true")
			for _, life := range []string{"first", "successor"} {
				t.Run(life, func(t *testing.T) { // its end kills the consumer
					began := time.Now()
					b.call(t, "/records/write", `{"topic":"orders","records":[{"value":"a"}]}`)
					all[name](t, b.Address, "earliest", newResults(t))
					b.call(t, "/groups/wait?timeout_ms=300000", `{"group":"app","until":"caught_up","members":1}`)
					t.Logf("caught up after %v", time.Since(began))
				})
			}
			binary, _ := compat.Binary() // startEphemeral has checked it
			if out, err := exec.Command(binary, "groups", "app", "-b", b.Address).CombinedOutput(); !bytes.Contains(out, []byte("connections were closed")) {
				t.Errorf("the killed member was not removed for its closed connections (error: %v):\n%s", err, out)
			}
		})
	}
}

func newResults(t *testing.T) *os.File {
	out, err := os.Create(filepath.Join(t.TempDir(), "results"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { out.Close() })
	return out
}
