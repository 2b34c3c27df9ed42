package smoke

import (
	"bufio"
	"cmp"
	"context"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var readyLine = regexp.MustCompile(`^ready: broker \d+ on PLAINTEXT://([^,\s]+),`)

// start runs a broker on the directory dir until kill is called, and returns its address.
func start(ctx context.Context, t *testing.T, dir string) (addr string, kill func()) {
	t.Helper()
	cmd := exec.CommandContext(ctx, cmp.Or(os.Getenv("WEIR_BIN"), "../../bin/weir"), "broker",
		"--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "http.listeners=",
		"--set", "log.dirs="+dir, "--set", "group.initial.rebalance.delay.ms=0")
	cmd.Env = []string{} // the broker would read KAFKA_* variables as settings
	cmd.Stderr = t.Output()
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatalf("cannot start the broker, which make build writes: %v", err)
	}
	kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // both fail the second time
	t.Cleanup(kill)
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if m := readyLine.FindStringSubmatch(lines.Text()); m != nil {
			return m[1], kill
		}
	}
	t.Fatal("the broker ended before it was ready")
	return "", nil
}

func connect(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// transact writes each value in a transaction of its own, and aborts the one of "aborted".
func transact(ctx context.Context, t *testing.T, addr string, values ...string) {
	t.Helper()
	producer := connect(t, addr, kgo.TransactionalID("smoke"), kgo.DefaultProduceTopic("orders"),
		kgo.AllowAutoTopicCreation())
	for _, value := range values {
		err := producer.BeginTransaction()
		if err == nil {
			err = producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr()
		}
		if err == nil {
			err = producer.EndTransaction(ctx, kgo.TransactionEndTry(value != "aborted"))
		}
		if err != nil {
			t.Fatalf("transaction with %q: %v", value, err)
		}
	}
	producer.Close()
}

// consume checks the next committed values of a group, and commits its offset.
func consume(ctx context.Context, t *testing.T, addr string, want ...string) {
	t.Helper()
	consumer := connect(t, addr, kgo.ConsumerGroup("smoke"), kgo.ConsumeTopics("orders"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit())
	var got []string
	for len(got) < len(want) {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %q: %v", got, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if err := consumer.CommitUncommittedOffsets(ctx); err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q; commit: %v", got, want, err)
	}
	consumer.Close()
}

// Records, transactions and the offset of a group survive a kill.
func TestKillAndResume(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	dir := t.TempDir()
	addr, kill := start(ctx, t, dir)
	transact(ctx, t, addr, "first", "aborted", "second")
	consume(ctx, t, addr, "first", "second")
	transact(ctx, t, addr, "aborted", "third")
	kill()

	addr, _ = start(ctx, t, dir)
	transact(ctx, t, addr, "fourth")
	consume(ctx, t, addr, "third", "fourth")
}
