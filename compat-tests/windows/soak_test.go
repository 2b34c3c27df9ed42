package windows

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/internal/testkit/testseed"
)

// Java, kcat and franz-go write at the same time, while the broker is killed every few seconds.
// Each acknowledged record is there once. WEIR_WINE_MINUTES is the length of the test.
func TestWritersOverKills(t *testing.T) {
	w := newWine(t)
	minutes := 1
	if text := os.Getenv("WEIR_WINE_MINUTES"); text != "" {
		var err error
		if minutes, err = strconv.Atoi(text); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("WEIR_BIN", w.buildProgram(t))
	b := compat.Start(t)
	writers := map[string]func(*testing.T, string, *acks, <-chan struct{}){
		"java": writeWithJava, "kcat": writeWithKcat, "franz": writeWithFranz,
	}
	stop := make(chan struct{})
	var running sync.WaitGroup
	all := map[string]*acks{}
	for topic, write := range writers {
		acked := &acks{numbers: map[int]bool{}, started: make(chan struct{})}
		all[topic] = acked
		running.Go(func() { write(t, b.Addr, acked, stop) })
		select { // Java downloads and compiles first, which can take as long as all kills
		case <-acked.started:
		case <-compat.WaitContext(t).Done():
			t.Errorf("%s has written no record after %v", topic, compat.WaitLimit)
		}
	}
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	kills := 0
	for end := time.Now().Add(time.Duration(minutes) * time.Minute); time.Now().Before(end); kills++ {
		// The clients write until the next kill.
		time.Sleep(time.Duration(3000+random.IntN(12000)) * time.Millisecond)
		b.Kill(t)
		b.Restart(t)
	}
	close(stop)
	running.Wait()
	for topic, acked := range all {
		found := map[int]int{}
		for _, text := range readAll(t, b, topic) {
			n, err := strconv.Atoi(text)
			if err != nil {
				t.Fatalf("%s: nobody has written %q", topic, text)
			}
			found[n]++
		}
		lost, twice := 0, 0
		for n := range acked.numbers {
			if found[n] == 0 {
				lost++
			}
		}
		for _, times := range found {
			if times > 1 {
				twice++
			}
		}
		t.Logf("%s: %d records acknowledged, %d found, after %d kills", topic, len(acked.numbers), len(found), kills)
		if lost > 0 || twice > 0 || len(acked.numbers) < 100 {
			t.Errorf("%s: %d records lost, %d duplicated", topic, lost, twice)
		}
	}
}

// acks has the numbers that a broker has acknowledged.
type acks struct {
	mu      sync.Mutex
	numbers map[int]bool
	started chan struct{} // closed at the first acknowledgement
}

func (a *acks) add(first, count int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.numbers) == 0 {
		close(a.started)
	}
	for n := range count {
		a.numbers[first+n] = true
	}
}

func writeWithFranz(t *testing.T, address string, acked *acks, stop <-chan struct{}) {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("franz"), kgo.AllowAutoTopicCreation(),
		kgo.AlwaysRetryEOF(),
		kgo.UnknownTopicRetries(-1))
	if err != nil {
		t.Error(err)
		return
	}
	defer client.Close()
	for n := 0; ; n++ {
		select {
		case <-stop:
			if err := client.Flush(context.Background()); err != nil {
				t.Error(err)
			}
			return
		case <-time.After(time.Millisecond):
		}
		client.Produce(context.Background(), kgo.StringRecord(strconv.Itoa(n)), func(_ *kgo.Record, err error) {
			if err != nil {
				t.Errorf("franz-go: %d: %v", n, err)
				return
			}
			acked.add(n, 1)
		})
	}
}

// writeWithKcat starts kcat again and again, as scripts do. If kcat fails, its records may be
// there.
func writeWithKcat(_ *testing.T, address string, acked *acks, stop <-chan struct{}) {
	const batch = 100
	for first := 0; ; first += batch {
		select {
		case <-stop:
			return
		default:
		}
		var lines strings.Builder
		for n := range batch {
			fmt.Fprintln(&lines, first+n)
		}
		cmd := exec.Command("kcat", "-P", "-b", address, "-t", "kcat", "-X", "enable.idempotence=true")
		cmd.Stdin = strings.NewReader(lines.String())
		if cmd.Run() == nil {
			acked.add(first, batch)
		}
	}
}

func writeWithJava(t *testing.T, address string, acked *acks, stop <-chan struct{}) {
	jars, err := exec.Command(filepath.Join("..", "kafka", "kafka.sh"), "jars", "4.4.0").Output()
	if err != nil {
		t.Error(err)
		return
	}
	cmd := exec.Command("java", "-cp", strings.TrimSpace(string(jars))+"/*", "testdata/Acks.java", address, "java")
	var errors strings.Builder
	cmd.Stderr = &errors
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Error(err)
		return
	}
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Error(err)
		return
	}
	go func() {
		<-stop
		fmt.Fprintln(input)
	}()
	for lines := bufio.NewScanner(output); lines.Scan(); {
		n, err := strconv.Atoi(lines.Text())
		if err != nil {
			t.Errorf("java: %v", err)
			continue
		}
		acked.add(n, 1)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("java: %v\n%s", err, errors.String())
	}
}

// readAll returns the values of all records in a topic with one partition.
func readAll(t *testing.T, b *compat.Broker, topic string) (values []string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ConsumeTopics(topic))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for end := compat.EndOffset(t, b, topic, 0); ; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		last := int64(-1)
		fetches.EachRecord(func(r *kgo.Record) { last = r.Offset; values = append(values, string(r.Value)) })
		if last >= end-1 {
			return values
		}
	}
}
