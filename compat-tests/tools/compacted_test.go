package tools

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
	"weir/compat-tests/internal/packages"
)

// Every client reads all records of a compacted topic. Compaction leaves batches without records in
// the log: at the ends of its files, and the last batch of each idempotent producer. These batches
// made kafka-go panic, and kafka-go and kafkajs fetched the same offset forever.
func TestCompactedTopic(t *testing.T) {
	b := compat.Start(t, "log.cleaner.backoff.ms=500")
	topic := compat.CreateTopic(t, b, 1, "cleanup.policy=compact", "segment.ms=2000", "segment.bytes=1048576",
		"min.cleanable.dirty.ratio=0.01", "delete.retention.ms=100")
	last, records := fillCompacted(t, b, topic)
	want := awaitCompacted(t, b, topic, last, records)
	node, python := install(t)
	type reader struct {
		name string
		read func(t *testing.T) string
	}
	readers := []reader{
		{"kcat to the end", func(t *testing.T) string {
			return kcat(t, b, nil, "-C", "-t", topic, "-p", "0", "-o", "beginning", "-e", "-q", "-f", "%o %k\n")
		}},
	}
	for _, maxBytes := range []int{10e6, 500e3} {
		script := func(name, command, file string, env ...string) reader {
			return reader{fmt.Sprintf("%s/%d", name, maxBytes), func(t *testing.T) string {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
				defer cancel()
				cmd := exec.CommandContext(ctx, command, filepath.Join("testdata", "compacted", file), b.Addr, topic, fmt.Sprint(last), fmt.Sprint(maxBytes))
				cmd.Env = append(os.Environ(), env...)
				var stderr strings.Builder
				cmd.Stderr = &stderr
				out, err := cmd.Output()
				if err != nil {
					t.Errorf("%s: %v\n%s", name, err, stderr.String())
				}
				return string(out)
			}}
		}
		readers = append(readers,
			reader{fmt.Sprintf("kafka-go/%d", maxBytes), func(t *testing.T) string { return readKafkaGo(t, b, topic, last, maxBytes) }},
			script("kafkajs", "node", "read.js", "NODE_PATH="+node),
			script("kafka-python", "python3", "read.py", "PYTHONPATH="+python))
	}
	for _, r := range readers {
		t.Run(r.name, func(t *testing.T) {
			if got := r.read(t); got != want {
				t.Errorf("read %d records, want %d:\n%s", strings.Count(got, "\n"), records, got)
			}
		})
	}
	clients.Each(t, func(t *testing.T, c clients.Client) {
		var got strings.Builder
		for _, r := range c.Consume(t, clients.Target{Bootstrap: b.Addr}, "group-"+c.Name, topic, records) {
			fmt.Fprintf(&got, "%d %s\n", r.Offset, r.Key)
		}
		if got.String() != want {
			t.Errorf("read these records:\n%s\nwant:\n%s", &got, want)
		}
	})
}

// fillCompacted writes the same keys several times to a topic with one partition. It returns the
// last offset, and the number of records that remain after compaction. The timestamps of the
// records make the log roll its segments.
func fillCompacted(t *testing.T, b *compat.Broker, topic string) (last int64, records int) {
	t.Helper()
	at := time.Now().Add(-time.Minute)
	send := func(idempotent bool, keys []string, size int) {
		t.Helper()
		o := []kgo.Opt{kgo.SeedBrokers(b.Addr), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(time.Second), kgo.ProducerBatchCompression(kgo.NoCompression())}
		if !idempotent {
			o = append(o, kgo.DisableIdempotentWrite())
		}
		cl, err := kgo.NewClient(o...)
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		for _, key := range keys {
			cl.Produce(t.Context(), &kgo.Record{Key: []byte(key), Value: make([]byte, size), Timestamp: at}, func(r *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
				last = max(last, r.Offset)
			})
		}
		if err := cl.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	keys := func(prefix string, n int) (all []string) {
		for i := range n {
			all = append(all, fmt.Sprint(prefix, i))
		}
		return all
	}
	for round := range 3 {
		send(false, keys("k", 10), 10)
		send(false, keys(fmt.Sprintf("unique-%d-", round), 70), 10_000)
		for range 3 { // short-lived producers
			send(true, keys("k", 10), 10)
		}
		at = at.Add(2500 * time.Millisecond)
	}
	send(false, keys("k", 10), 10)
	at = at.Add(2500 * time.Millisecond)
	send(false, []string{"end"}, 10)
	return last, 10 + 3*70 + 1
}

// awaitCompacted waits until compaction has left the given number of records, and returns their
// offsets and keys.
func awaitCompacted(t *testing.T, b *compat.Broker, topic string, last int64, records int) string {
	t.Helper()
	var out strings.Builder
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
		if err != nil {
			t.Fatal(err)
		}
		out.Reset()
		for at := int64(-1); at < last; {
			fetches := cl.PollFetches(compat.WaitContext(t))
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			fetches.EachRecord(func(r *kgo.Record) {
				at = r.Offset
				fmt.Fprintf(&out, "%d %s\n", r.Offset, r.Key)
			})
		}
		cl.Close()
		if strings.Count(out.String(), "\n") == records {
			return out.String()
		}
	}
	t.Fatalf("%d records are left after two minutes, want %d", strings.Count(out.String(), "\n"), records)
	return ""
}

// install installs the clients for Node.js and Python, and returns NODE_PATH and PYTHONPATH.
func install(t *testing.T) (node, python string) {
	t.Helper()
	return packages.NPM(t, packages.KafkaJS), packages.Pip(t, packages.KafkaPython2)
}

func readKafkaGo(t *testing.T, b *compat.Broker, topic string, last int64, maxBytes int) string {
	r := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{b.Addr}, Topic: topic, MaxBytes: maxBytes, MaxWait: 500 * time.Millisecond})
	defer r.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out strings.Builder
	for at := int64(-1); at < last; {
		m, err := r.ReadMessage(ctx)
		if err != nil {
			t.Errorf("after offset %d: %v", at, err)
			break
		}
		at = m.Offset
		fmt.Fprintf(&out, "%d %s\n", m.Offset, m.Key)
	}
	return out.String()
}
