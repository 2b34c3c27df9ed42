package findings

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

func weir(t *testing.T, args ...string) ([]byte, error) {
	binary, err := compat.Binary()
	check(t, err)
	return exec.Command(binary, args...).CombinedOutput()
}

// awaitOutput runs a command of Weir until its output matches a pattern, and logs how long that took.
func awaitOutput(t *testing.T, pattern string, args ...string) string {
	t.Helper()
	start, want := time.Now(), regexp.MustCompile(pattern)
	for ctx := compat.WaitContext(t); ; time.Sleep(200 * time.Millisecond) { // the brokers do not notify
		out, err := weir(t, args...)
		if want.Match(out) {
			t.Logf("%.1f s: %s", time.Since(start).Seconds(), pattern)
			return string(out)
		}
		if ctx.Err() != nil {
			t.Fatalf("weir %s lacks %s: %v\n%s", args, pattern, err, out)
		}
	}
}

// Each fact appears with default configs, with the advice for a library that has its own client id.
// The logged times include the start of the client's process and the group's first rebalance.
func TestFacts(t *testing.T) {
	python, node := packages.Pip(t, packages.ConfluentKafka, packages.AIOKafka), packages.NPM(t, packages.KafkaJS)
	for library, earliest := range map[string]string{
		"librdkafka": `auto\.offset\.reset`, "librdkafka-848": `auto\.offset\.reset`,
		"kafkajs": "fromBeginning", "aiokafka": "auto_offset_reset",
	} {
		t.Run(library, func(t *testing.T) {
			s := newStage(t, 1)
			seeds := s.brokers.Seeds()
			consume := func(group, topic, mode string) *exec.Cmd {
				cmd := exec.Command("python3", "testdata/facts.py", library, seeds, group, topic, mode)
				if library == "kafkajs" {
					cmd = exec.Command("node", "testdata/facts.js", seeds, group, topic, mode)
				}
				cmd.Env = append(os.Environ(), "PYTHONPATH="+python, "NODE_PATH="+node)
				begin(t, cmd)
				return cmd
			}
			shows := func(group, pattern string) { awaitOutput(t, pattern, "groups", group, "-b", seeds) }
			s.write(s.createTopic("orders", nil), 1)

			consume("failing", "orders", "fails")
			shows("failing", `fact repeated-delivery .*\n  Offset 0`)
			if library != "aiokafka" { // it always lets the broker create the topic
				consume("typo", "ordres", "reads")
				if pattern := `fact missing-topic .*\n.*\n.*Did you mean "orders"`; library == "kafkajs" {
					awaitOutput(t, pattern, "doctor", seeds) // it fails before it names its group
				} else {
					shows("typo", pattern)
				}
			}
			isClassic := library != "librdkafka-848" // otherwise the broker decides timeouts and assignments
			if isClassic {
				consume("hasty", "orders", "short-session")
				shows("hasty", `fact rejected-requests .*\n.*INVALID_SESSION_TIMEOUT`)
				s.await("a log line", func() bool { return strings.Contains(s.brokers[0].Log(), "INVALID_SESSION_TIMEOUT") })
			}
			consumer := consume("billing", "orders", "reads")
			shows("billing", `fact nothing-committed .*\n.*\n.*`+earliest)
			franz(t, seeds)("begin", "orders")
			shows("billing", `fact open-transaction`)
			if isClassic {
				_, err := s.admin.CreatePartitions(compat.WaitContext(t), 1, "orders")
				check(t, err)
				shows("billing", `fact unassigned-partitions .*\n  No member has partition 3`)
			}
			check(t, consumer.Process.Kill())
			shows("billing", `\(not connected\)(?s:.*)fact disconnected-member .*\n.*for another \d+ seconds(?s:.*)`+earliest)

			out, err := weir(t, "doctor", seeds)
			if err != nil || !strings.Contains(string(out), "fact open-transaction") {
				t.Errorf("the doctor has no facts, or has failed: %v\n%s", err, out)
			}
		})
	}
}

// Behind a proxy, the clients of two tenants have the same host and client id.
func TestFactsOfTenants(t *testing.T) {
	s, config := newStage(t, 1), "clusters:\n"
	for _, name := range []string{"t1", "t2"} {
		config += fmt.Sprintf("- {name: %s, upstream: [%q], listen: \"127.0.0.1:0\", filters: [tenant: {prefix: %[1]s.}]}\n", name, s.brokers.Seeds())
	}
	file := filepath.Join(t.TempDir(), "proxy.yaml")
	check(t, os.WriteFile(file, []byte(config), 0o600))
	addrs := compat.StartProxy(t, "--config", file)
	s.write(s.createTopic("t1.orders", nil), 1)
	s.createTopic("t1.prices", map[string]*string{"cleanup.policy": new("compact")})
	s.createTopic("t2.ordres", nil)
	_, err := kadm.NewClient(connect(t, addrs["t2"])).ListTopics(compat.WaitContext(t), "secret")
	check(t, err)
	c := connect(t, addrs["t1"], kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders", "ordres"), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if c.ProduceSync(compat.WaitContext(t), &kgo.Record{Topic: "prices"}).FirstErr() == nil {
		t.Fatal("a compacted topic accepted a record without a key")
	}
	franz(t, addrs["t1"])("begin", "orders")
	for _, pattern := range []string{`Did you mean "orders"`, `INVALID_RECORD.*without key`, `fact nothing-committed`, `fact open-transaction`} {
		out := awaitOutput(t, pattern, "groups", "billing", "-b", addrs["t1"])
		if regexp.MustCompile(`t[12]\.|secret|unassigned`).MatchString(out) {
			t.Errorf("the tenant sees a prefix, another tenant's topic, or a wrong fact:\n%s", out)
		}
	}
	if out := awaitOutput(t, `secret`, "doctor", addrs["t2"]); regexp.MustCompile(`billing|orders|prices`).MatchString(out) {
		t.Errorf("the tenant sees another's facts:\n%s", out)
	}
}

// Of two new librdkafka consumers of a quiet topic, the list marks the one whose handler hangs, and not
// the one that works through one partition after the other.
func TestListMarksOnlyTheHandlerThatHangs(t *testing.T) {
	s := newStage(t, 1, "findings.stall.ms=6000")
	seeds := s.brokers.Seeds()
	s.write(s.createTopic("orders", nil), 1000)
	python := librdkafka(t, seeds)
	python("consume", "working", "orders", "steady")
	python("consume", "hanging", "orders", "hangs")
	awaitOutput(t, `"problem": "uncommitted-delivery"\s+},\s+{\s+"name": "working",\s+"state": "Stable",\s+"lag": [1-9]\d*,\s+"error": ".*"\s+}`,
		"groups", "--json", "-b", seeds)
}
