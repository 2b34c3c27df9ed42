package reset

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

const rounds = 3

// Kafka's own clients go on after a reset: an idempotent producer, a producer whose transaction was
// open, and a member of a group, which reads all records that come after the reset and none from
// before.
func TestJava(t *testing.T) {
	for _, protocol := range []string{"classic", "consumer"} {
		t.Run(protocol, func(t *testing.T) {
			b, url := compat.StartResettable(t)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, filepath.Join("..", "java", "programs.sh"), "Resets", b.Addr, url, protocol, fmt.Sprint(rounds))
			cmd.SysProcAttr = compat.DieWithParent()
			var stderr strings.Builder
			cmd.Stderr = &stderr
			out, err := cmd.Output()
			if err != nil {
				t.Fatalf("%v\n%s%s", err, out, stderr.String())
			}
			var want []string
			for round := range rounds {
				want = append(want, fmt.Sprintf("round %d: bills: paid %d", round, round))
				for i := range 5 + round {
					want = append(want, fmt.Sprintf("round %d: orders: %d/%d", round, round, i))
				}
			}
			// The order of the records in two topics is open.
			got := strings.Split(strings.TrimSpace(string(out)), "\n")
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("the consumer read\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		})
	}
}

// A consumer of librdkafka follows auto.offset.reset.
func TestKcat(t *testing.T) {
	b, url := compat.StartResettable(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	var lines *bufio.Scanner
	for round := range rounds {
		var want []string
		for i := range 5 + round {
			want = append(want, fmt.Sprintf("%d/%d", round, i))
			if err := producer.ProduceSync(ctx, kgo.StringRecord(want[i])).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if lines == nil {
			cmd := exec.CommandContext(ctx, "kcat", "-b", b.Addr, "-q", "-u", "-X", "auto.offset.reset=earliest", "-G", "group", "orders")
			out, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			compat.Begin(t, cmd)
			lines = bufio.NewScanner(out)
		}
		for _, value := range want {
			if !lines.Scan() || lines.Text() != value {
				t.Fatalf("round %d: kcat printed %q (error: %v), want %q", round, lines.Text(), lines.Err(), value)
			}
		}
		compat.Reset(t, url)
	}
}
