package main

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// Topics follow another cluster until they are detached. With --now, the command says what can be
// missing.
func TestDetach(t *testing.T) {
	t.Parallel()
	old := brokertest.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	writer, err := kgo.NewClient(kgo.SeedBrokers(old.Addr()), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	for _, topic := range []string{"bills", "orders"} {
		if err := writer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("old")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	moved := brokertest.Start(t, brokertest.Set("branch.follow", old.Addr()))
	reader, err := kgo.NewClient(kgo.SeedBrokers(moved.Addr()), kgo.ConsumeTopics("bills", "orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	for records := 0; records < 2; {
		records += reader.PollFetches(ctx).NumRecords()
		if ctx.Err() != nil {
			t.Fatal("the topics do not follow")
		}
	}
	detach := func(args ...string) (string, int) {
		var out bytes.Buffer
		code := run(append([]string{"branch", "detach", "-b", moved.Addr()}, args...), process{out: &out, err: &out})
		return strings.ReplaceAll(out.String(), moved.Addr(), "SERVER"), code
	}
	if out, code := detach("--now", "--dry-run"); code != 0 || !strings.HasSuffix(out, "2 topics would be detached\n") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	for _, dryRun := range []string{"--dry-run", "--dry-run=false"} {
		code, _, errs := output(nil, "topics", "empty", "orders", dryRun, "-b", moved.Addr())
		if code != 1 || !strings.Contains(errs, "because it follows another cluster") {
			t.Errorf("topics empty %s: exit code %d: %s", dryRun, code, errs)
		}
	}
	if out, code := detach("--topics", "orders"); code != 0 || !strings.HasSuffix(out,
		"topic orders is now writable\nSERVER: 1 topic detached\n") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	if out, code := detach("--now"); code != 0 ||
		!strings.Contains(out, "bills-0: records can be missing, because the source cluster does not respond\n") || !strings.HasSuffix(out, "SERVER: 1 topic detached\n") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	if out, code := detach(); code != 1 || out != "weir: no topic follows another cluster at SERVER\n" {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	if out, code := detach("--topics", "["); code != 1 || !strings.Contains(out, "--topics: ") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}
