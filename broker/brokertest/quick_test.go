package brokertest

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testwait"
)

func TestQuickOpts(t *testing.T) {
	client, err := kgo.NewClient(append(QuickOpts(), kgo.SeedBrokers(Start(t).Addr()), kgo.ConsumerGroup("billing"))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i, opt := range []any{kgo.AutoCommitInterval, kgo.HeartbeatInterval, kgo.MetadataMinAge} {
		if got := client.OptValue(opt); got != 100*time.Millisecond {
			t.Errorf("option %d is %v, want 100ms", i, got)
		}
	}
}

func TestQuickOptsCommitAfterProcessing(t *testing.T) {
	t.Parallel()
	b := Start(t)
	kafka := Control(t, b)
	kafka.Produce("orders", NewRecord{})
	consumer, err := kgo.NewClient(append(QuickOpts(), kgo.SeedBrokers(b.Addr()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))...)
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	if n := consumer.PollFetches(t.Context()).NumRecords(); n != 1 {
		t.Fatalf("got %d records", n)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond) // the handler's work
	defer cancel()
	if _, err := kafka.API.WaitCaughtUp(ctx, "billing", 0); err == nil {
		t.Error("the group has caught up while its handler still works")
	}
	go consumer.PollFetches(t.Context())
	kafka.WaitCaughtUp("billing")
}

// No case uses QuickOpts: without the tag synctests, an automatic commit during the join stops virtual time.
func TestSlowCommitHint(t *testing.T) {
	t.Parallel()
	const hint = `group "billing" received records, and then committed nothing for`
	named := func(software string) []kgo.Opt {
		return []kgo.Opt{kgo.SoftwareNameAndVersion(software, "1"), kgo.ClientID("shop")}
	}
	for name, tt := range map[string]struct {
		opts           []kgo.Opt
		paused, handle time.Duration // before the first Fetch; before the manual commit of each record
		timeout        time.Duration
		fault          bool
		fails, hasHint bool
		advice         string
	}{
		"default configs":     {timeout: time.Minute, hasHint: true, advice: "quick client configs"},
		"librdkafka":          {opts: named("librdkafka"), timeout: time.Minute, hasHint: true, advice: "store each offset after processing"},
		"an unknown library":  {opts: named("shop"), timeout: time.Minute, hasHint: true, advice: "commit each offset after processing"},
		"a fault":             {timeout: time.Minute, fault: true},
		"quick commits":       {handle: 25 * time.Millisecond, timeout: time.Second},
		"late fetch":          {handle: 25 * time.Millisecond, paused: 4 * time.Second, timeout: time.Minute},
		"steady commits":      {handle: time.Second, timeout: time.Minute},
		"timeout":             {timeout: 3 * time.Second, fails: true, hasHint: true},
		"timeout of a minute": {opts: []kgo.Opt{kgo.DisableAutoCommit()}, timeout: time.Minute, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := startInMemory(t, 3)
				consumer := m.client(append(tt.opts, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))...)
				m.WaitPositions("billing")
				if tt.fault {
					m.Inject(Fault{Keys: []string{"OffsetCommit"}, Count: true})
				}
				if tt.paused > 0 {
					consumer.PauseFetchTopics("orders")
					time.Sleep(10 * time.Second) // virtual; ends the last Fetch
					time.AfterFunc(tt.paused, func() { consumer.ResumeFetchTopics("orders") })
				}
				m.Produce("orders", make([]NewRecord, 4)...)
				go func() {
					for ctx := t.Context(); ctx.Err() == nil; {
						if records := consumer.PollRecords(ctx, 1).Records(); tt.handle > 0 && len(records) > 0 {
							time.Sleep(tt.handle)                       // virtual; the handler's work
							_ = consumer.CommitRecords(ctx, records...) // a failure fails the wait
						}
					}
				}()

				ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
				defer cancel()
				g, err := m.API.WaitCaughtUp(ctx, "billing", 0)
				if (err != nil) != tt.fails {
					t.Fatalf("got the error %v", err)
				}
				var text string
				if err != nil {
					text = err.Error()
				} else {
					text = g.Hint
				}
				if strings.Contains(text, hint) != tt.hasHint || !strings.Contains(text, tt.advice) {
					t.Errorf("got %q, want a hint: %t, %q", text, tt.hasHint, tt.advice)
				}
			})
		})
	}
}

func TestHintIsPrintedOnce(t *testing.T) {
	b := Start(t)
	c := Control(t, b)
	c.CreateTopic(Topic{Name: "orders"})
	consumer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.GreedyAutoCommit(), kgo.AutoCommitInterval(3*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	out, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	defer func(old *os.File) { os.Stderr = old }(os.Stderr)
	os.Stderr = out
	hasShownHint.Store(false)

	var hint string
	// On a busy machine, one wait can miss most of the commit interval.
	testwait.Condition(t, "a wait has a hint", func() bool {
		c.Produce("orders", NewRecord{})
		consumer.PollFetches(t.Context())
		hint = c.WaitCaughtUp("billing").Hint
		return hint != ""
	})
	c.showHint("a second hint")
	if got, err := os.ReadFile(out.Name()); string(got) != "brokertest: TestHintIsPrintedOnce: "+hint+"\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
