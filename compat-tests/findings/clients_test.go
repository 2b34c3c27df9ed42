package findings

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/packages"
)

var programs = filepath.Join("..", "java", "programs.sh")

// client runs a command with one library:
//
//	consume GROUP TOPIC MODE  starts a consumer
//	close                     closes the oldest consumer
//	keys TOPIC                writes the keys secret-0 to secret-19
//	begin TOPIC               writes in a transaction that stays open; its id is the topic's name
//	churn TOPIC               creates 105 producers for one record each
type client func(command ...string)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// clients starts a client of each library.
func clients(t *testing.T, seeds string) map[string]client {
	return map[string]client{
		"java":       program(t, java(programs, "Mistakes", seeds)),
		"librdkafka": librdkafka(t, seeds),
		"franz-go":   franz(t, seeds),
	}
}

func librdkafka(t *testing.T, seeds string) client {
	python := exec.Command("python3", "testdata/mistakes.py", seeds)
	python.Env = append(os.Environ(), "PYTHONPATH="+packages.Pip(t, packages.ConfluentKafka))
	return program(t, python)
}

func java(script string, args ...string) *exec.Cmd {
	cmd := exec.Command(script, args...)
	cmd.Env = append(os.Environ(), "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1")
	return cmd
}

// begin starts a program, and shows the end of its errors if the test fails.
func begin(t *testing.T, cmd *exec.Cmd) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer log.Close()
	cmd.Stderr = log
	if cmd.Stdout == nil {
		cmd.Stdout = log
	}
	t.Cleanup(func() {
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("%s:\n%s", cmd, text[max(len(text)-2000, 0):])
		}
	})
	compat.Begin(t, cmd)
}

func program(t *testing.T, cmd *exec.Cmd) client {
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	begin(t, cmd)
	lines := bufio.NewScanner(out)
	return func(command ...string) {
		limit := time.AfterFunc(3*compat.WaitLimit, func() { _ = cmd.Process.Kill() }) // Maven may build first
		defer limit.Stop()
		if _, err := fmt.Fprintln(in, strings.Join(command, " ")); err != nil || !lines.Scan() || lines.Text() != "ok" {
			t.Fatalf("%s: %s failed: %v %s", cmd, command, err, lines.Text())
		}
	}
}

func connect(t *testing.T, seeds string, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(seeds, ",")...),
		kgo.MetadataMinAge(100*time.Millisecond))...)
	check(t, err)
	t.Cleanup(c.Close)
	return c
}

func franz(t *testing.T, seeds string) client {
	var consumers []*kgo.Client
	return func(w ...string) {
		ctx := compat.WaitContext(t)
		switch w[0] {
		case "consume":
			consumers = append(consumers, franzConsumer(t, seeds, w[1], w[2], w[3]))
		case "close":
			check(t, consumers[0].CommitUncommittedOffsets(ctx))
			consumers[0].Close()
			consumers = consumers[1:]
		case "keys":
			c := connect(t, seeds, kgo.DefaultProduceTopic(w[1]))
			for i := range 20 {
				check(t, c.ProduceSync(ctx, kgo.KeyStringRecord(fmt.Sprint("secret-", i), "value")).FirstErr())
			}
		case "begin":
			c := connect(t, seeds, kgo.DefaultProduceTopic(w[1]), kgo.TransactionalID(w[1]), kgo.TransactionTimeout(10*time.Minute))
			check(t, c.BeginTransaction())
			check(t, c.ProduceSync(ctx, kgo.StringRecord("value")).FirstErr())
		case "churn":
			for range 105 {
				c := connect(t, seeds, kgo.DefaultProduceTopic(w[1]))
				check(t, c.ProduceSync(ctx, kgo.StringRecord("value")).FirstErr())
				c.Close()
			}
		}
	}
}

func franzConsumer(t *testing.T, seeds, group, topic, mode string) *kgo.Client {
	c := connect(t, seeds, append(map[string][]kgo.Opt{
		"default": {kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())}, // the default of the other libraries
		// franz-go has no poll interval.
		"slow":           {kgo.SessionTimeout(time.Second), kgo.HeartbeatInterval(time.Second)},
		"no-commits":     {kgo.DisableAutoCommit()},
		"paused":         {kgo.DisableAutoCommit()},
		"read-committed": {kgo.FetchIsolationLevel(kgo.ReadCommitted())},
	}[mode], kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic))...)
	if mode == "paused" {
		c.PauseFetchTopics(topic)
	}
	go func() {
		for !c.PollFetches(context.Background()).IsClientClosed() {
		}
	}()
	return c
}
