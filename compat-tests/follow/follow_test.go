package follow

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

const (
	kafkaVersion = "4.4.0"
	topic        = "orders"
	kills        = 1
	firstPart    = 500 // records that the Java consumer reads from Kafka
	limit        = 5 * time.Minute
)

// load writes to a topic until it is stopped. values has what Kafka has acknowledged, by offset.
type load struct {
	mu     sync.Mutex
	values map[int64]string
	stop   chan struct{}
	ended  sync.WaitGroup
}

func startLoad(t *testing.T, c *kgo.Client) *load {
	l := &load{values: map[int64]string{}, stop: make(chan struct{})}
	l.ended.Go(func() {
		for n := 0; ; n++ {
			select {
			case <-l.stop:
				if err := c.Flush(t.Context()); err != nil {
					t.Error(err)
				}
				return
			case <-time.After(2 * time.Millisecond):
			}
			c.Produce(t.Context(), &kgo.Record{Topic: topic, Value: strconv.AppendInt(nil, int64(n), 10)}, func(r *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
					return
				}
				l.mu.Lock()
				defer l.mu.Unlock()
				l.values[r.Offset] = string(r.Value)
			})
		}
	})
	return l
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.values)
}

// all stops the load and returns all values in the order of their offsets.
func (l *load) all(t *testing.T) []string {
	close(l.stop)
	l.ended.Wait()
	out := make([]string, len(l.values))
	for offset, value := range l.values {
		if offset >= int64(len(out)) {
			t.Fatalf("there are %d records, and one has offset %d", len(out), offset)
		}
		out[offset] = value
	}
	return out
}

// readWithJava lets Kafka's console consumer read records as a member of a group, and commit.
func readWithJava(t *testing.T, addr string, records int, reset string) []string {
	t.Helper()
	script, err := compat.KafkaScript()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, script, "tool", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", addr,
		"--topic", topic, "--group", "billing", "--max-messages", fmt.Sprint(records), "--timeout-ms", "180000",
		"--command-property", "auto.offset.reset="+reset)
	cmd.SysProcAttr = compat.DieWithParent()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	read := strings.Fields(string(out))
	if err != nil || len(read) < records {
		t.Fatalf("the consumer read %d records, want %d: %v\n%s", len(read), records, err, &stderr)
	}
	return read
}

// Apache Kafka is killed while producers write to it, and so are brokers of the cluster that
// follows it. After weir branch detach, that cluster has each acknowledged record once, at the same
// offset, and a Java consumer goes on where it was.
func TestMoveFromKafka(t *testing.T) {
	if os.Getenv("WEIR_COMPAT_KAFKA") != "" {
		t.Skip("Apache Kafka cannot follow another cluster")
	}
	kafka := compat.SharedKafka(t, kafkaVersion)
	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addr), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.AlwaysRetryEOF())
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	if _, err := kadm.NewClient(producer).CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	weir := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3, Settings: []string{
		"branch.follow=" + kafka.Addr, "default.replication.factor=3", "min.insync.replicas=2",
	}})
	l := startLoad(t, producer)
	for range kills {
		kafka.Kill(t)
		kafka.Restart(t)
	}
	for _, b := range weir {
		b.Kill(t)
		b.Restart(t)
	}
	for l.count() < 2*firstPart {
		<-time.After(10 * time.Millisecond)
	}
	want := l.all(t)
	first := readWithJava(t, kafka.Addr, firstPart, "earliest")
	if !slices.Equal(first, want[:firstPart]) {
		t.Fatalf("the consumer did not read the first %d records from Kafka", firstPart)
	}

	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	detach := exec.CommandContext(ctx, binary, "branch", "detach", "--bootstrap-server", weir.Seeds())
	detach.SysProcAttr = compat.DieWithParent()
	out, err := detach.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "topic "+topic+" is now writable") {
		t.Fatalf("weir branch detach: %v\n%s", err, out)
	}

	rest := readWithJava(t, weir.Seeds(), len(want)-firstPart, "none")
	if !slices.Equal(rest, want[firstPart:]) {
		t.Errorf("the consumer went on with %d records from %q, want %d from %q", len(rest), rest[0], len(want)-firstPart, want[firstPart])
	}
	here, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(weir.Seeds(), ",")...),
		kgo.AlwaysRetryEOF())
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	r := &kgo.Record{Topic: topic, Value: []byte("new")}
	if err := here.ProduceSync(ctx, r).FirstErr(); err != nil || r.Offset != int64(len(want)) {
		t.Errorf("a new record gets offset %d (%v), want %d", r.Offset, err, len(want))
	}
}
