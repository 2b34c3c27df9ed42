package encrypt

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/proxy"
	"weir/proxy/filter"
	"weir/security"
)

// keyLine returns a line of a key file. The key consists of the letter.
func keyLine(id string, letter byte) string {
	return id + " " + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{letter}, fileKeySize)) + "\n"
}

// memory is a log that tests read.
type memory struct {
	mu   sync.Mutex
	text strings.Builder
}

func (m *memory) Write(b []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.text.Write(b)
}

func (m *memory) String() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.text.String()
}

// newFilter returns a filter with the content of a key file.
func newFilter(t testing.TB, c Config, keys string) (*Filter, *memory) {
	t.Helper()
	log := &memory{}
	c.KeyFile = "keys"
	read := func(string) ([]byte, error) { return []byte(keys), nil }
	f, err := New(c, read, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	return f, log
}

// startProxy starts a proxy with a filter for the users ann and bob.
func startProxy(t testing.TB, upstream string, f filter.Filter) string {
	t.Helper()
	users, err := security.NewUsers([]security.User{{Name: "ann", Password: "a"}, {Name: "bob", Password: "b"}}, "PLAIN")
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{
		Upstream: []string{upstream}, Listen: "127.0.0.1:0", BasePort: -1, SASL: &proxy.SASL{Users: users}, Filters: []filter.Filter{f},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p.Addr()
}

// connect returns a client. Without a user it does not log in.
func connect(t testing.TB, addr, user string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	opts = append(opts, kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.FetchMaxWait(100*time.Millisecond))
	if user != "" {
		opts = append(opts, kgo.SASL(plain.Auth{User: user, Pass: user[:1]}.AsMechanism()))
	}
	c, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func send(t testing.TB, c *kgo.Client, records ...*kgo.Record) {
	t.Helper()
	if err := c.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// read returns the first n records of a topic, or the error of the first partition that has one.
func read(t testing.TB, addr, user, topic string, n int) (all []*kgo.Record, err error) {
	t.Helper()
	c := connect(t, addr, user, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for len(all) < n && err == nil {
		fetches := c.PollFetches(ctx)
		all = append(all, fetches.Records()...)
		err = fetches.Err()
	}
	return all, err
}

func describe(r *kgo.Record) string {
	value := string(r.Value)
	if r.Value == nil {
		value = "null"
	}
	return fmt.Sprint(r.Offset, " ", r.Timestamp.UnixMilli(), " ", string(r.Key), "=", value, " ", r.Headers)
}

func describeAll(all []*kgo.Record) (lines []string) {
	for _, r := range all {
		lines = append(lines, describe(r))
	}
	return lines
}

// Consumers get the records as they were produced, with every codec. The cluster and its disks have
// no plaintext, but they have the keys, null values and other topics. Users that are no readers get
// an error.
func TestSecret(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, brokertest.Set("log.dirs", dir))
	f, _ := newFilter(t, Config{Topics: []string{"secret*"}, Headers: []string{"card"}, Readers: []string{"ann"}}, keyLine("one", 'k'))
	addr := startProxy(t, b.Addr(), f)
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		topic := fmt.Sprint("secret", i)
		c := connect(t, addr, "bob", kgo.ProducerBatchCompression(codec))
		var sent []*kgo.Record
		for n := range 50 {
			r := &kgo.Record{
				Topic: topic, Key: fmt.Append(nil, "key", n), Value: []byte("plaintext of a value"), Timestamp: time.UnixMilli(int64(1e12 + n)),
				Headers: []kgo.RecordHeader{{Key: "card", Value: []byte("plaintext of a header")}, {Key: "kind", Value: []byte("open")}},
			}
			switch n {
			case 3:
				r.Value = nil
			case 4:
				r.Value = []byte{}
			case 5:
				r.Key = nil
			}
			sent = append(sent, r)
		}
		send(t, c, sent...)
		got, err := read(t, addr, "ann", topic, 50)
		if err != nil {
			t.Fatal(topic, err)
		}
		if got, want := describeAll(got), describeAll(sent); !slices.Equal(got, want) {
			t.Errorf("%s: the consumer gets\n%s\nwant\n%s", topic, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		if _, err := read(t, addr, "bob", topic, 1); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("%s: a user that is no reader gets %v", topic, err)
		}
	}
	open := connect(t, addr, "bob", kgo.ProducerBatchCompression(kgo.NoCompression()))
	send(t, open, &kgo.Record{Topic: "notes", Value: []byte("a public note")})
	if got, err := read(t, addr, "bob", "notes", 1); err != nil || string(got[0].Value) != "a public note" {
		t.Error(got, err)
	}
	stored, err := read(t, b.Addr(), "", "secret4", 50)
	if err != nil || stored[3].Value != nil || string(stored[4].Key) != "key4" || !isEncrypted(stored[4].Value) ||
		!isEncrypted(stored[0].Headers[0].Value) || string(stored[0].Headers[1].Value) != "open" {
		t.Errorf("the cluster has %s, error %v", describeAll(stored), err)
	}
	found := map[string]bool{}
	err = filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the broker has removed it meanwhile
			return nil
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		for _, text := range []string{"plaintext", "key49", "a public note"} {
			found[text] = found[text] || bytes.Contains(content, []byte(text))
		}
		return err
	})
	if err != nil || found["plaintext"] || !found["key49"] || !found["a public note"] {
		t.Errorf("on the disk of the broker: %v, error %v", found, err)
	}
}

// Consumers can read the topics in which the cluster keeps its own state, although the filter has
// encrypted none of their records.
func TestInternalTopics(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	f, _ := newFilter(t, Config{Topics: []string{"*"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	addr := startProxy(t, b.Addr(), f)
	c := connect(t, addr, "ann", kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	send(t, c, &kgo.Record{Topic: "t", Value: []byte("value")})
	if fetches := c.PollFetches(testwait.Context(t)); fetches.Err() != nil {
		t.Fatal(fetches.Err())
	}
	if err := c.CommitUncommittedOffsets(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, err := read(t, addr, "ann", "__consumer_offsets", 1); err != nil || isEncrypted(got[0].Value) {
		t.Errorf("the consumer gets %d records, error %v", len(got), err)
	}
}

// A new key encrypts new records, and old records stay readable as long as the old key is in the
// file. Without it, consumers get an error.
func TestRotation(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	c := Config{Topics: []string{"t"}, Readers: []string{"*"}}
	first, _ := newFilter(t, c, keyLine("first", '1'))
	both, _ := newFilter(t, c, keyLine("first", '1')+keyLine("second", '2'))
	second, log := newFilter(t, c, keyLine("second", '2'))
	send(t, connect(t, startProxy(t, b.Addr(), first), "ann"), &kgo.Record{Topic: "t", Value: []byte("old")})
	addr := startProxy(t, b.Addr(), both)
	send(t, connect(t, addr, "ann"), &kgo.Record{Topic: "t", Value: []byte("new")})
	got, err := read(t, addr, "ann", "t", 2)
	if err != nil || string(got[0].Value) != "old" || string(got[1].Value) != "new" {
		t.Error(describeAll(got), err)
	}
	if _, err := read(t, startProxy(t, b.Addr(), second), "ann", "t", 1); !errors.Is(err, kerr.InvalidRecord) {
		t.Error("without the old key:", err)
	}
	if !strings.Contains(log.String(), `no key with the id \"first\"`) || !strings.Contains(log.String(), "next=1") {
		t.Errorf("log: %s", log)
	}
}

// Compaction keeps the newest value of each key, and removes keys with a tombstone.
func TestCompaction(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("log.cleaner.backoff.ms", "100"))
	f, _ := newFilter(t, Config{Topics: []string{"t"}, Readers: []string{"*"}}, keyLine("one", 'k'))
	addr := startProxy(t, b.Addr(), f)
	c := connect(t, addr, "ann")
	q := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = "t"
	topic.NumPartitions = 1
	topic.ReplicationFactor = 1
	for name, value := range map[string]string{"cleanup.policy": "compact", "segment.ms": "50", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "0"} {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	q.Topics = append(q.Topics, topic)
	if r, err := q.RequestWith(t.Context(), c); err != nil || r.Topics[0].ErrorCode != 0 {
		t.Fatal(r, err)
	}
	for _, value := range []string{"1", "2", "3"} {
		send(t, c, &kgo.Record{Topic: "t", Key: []byte("kept"), Value: []byte(value)}, &kgo.Record{Topic: "t", Key: []byte("removed"), Value: []byte(value)})
	}
	send(t, c, &kgo.Record{Topic: "t", Key: []byte("removed")})
	var lines string
	tick := time.Tick(100 * time.Millisecond)
	for n := range 100 {
		<-tick
		// The cleaner leaves out the active segment, so start another.
		send(t, c, &kgo.Record{Topic: "t", Key: []byte("last"), Value: fmt.Append(nil, n)})
		got, err := read(t, addr, "ann", "t", 1)
		if err != nil {
			t.Fatal(err)
		}
		if lines = strings.Join(describeAll(got), "\n"); !strings.Contains(lines, "removed=") && strings.Count(lines, "kept=") == 1 {
			break
		}
	}
	if !strings.Contains(lines, "kept=3") || strings.Contains(lines, "removed=") {
		t.Errorf("after compaction the topic has\n%s", lines)
	}
}

// A value that the cluster has changed, moved to another key or topic, or written itself is an
// error for consumers, and not a record.
func TestForgedValues(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	c := Config{Topics: []string{"*"}, Readers: []string{"*"}, Copies: []Copy{{Topic: "copy", From: "source"}}}
	f, _ := newFilter(t, c, keyLine("one", 'k'))
	addr := startProxy(t, b.Addr(), f)
	send(t, connect(t, addr, "ann"), &kgo.Record{Topic: "source", Key: []byte("k"), Value: []byte("value")})
	stored, err := read(t, b.Addr(), "", "source", 1)
	if err != nil {
		t.Fatal(err)
	}
	value := stored[0].Value
	changed := bytes.Clone(value)
	changed[len(changed)-20]++
	direct := connect(t, b.Addr(), "")
	for topic, r := range map[string]*kgo.Record{
		"copy": {Key: []byte("k"), Value: value}, "moved": {Key: []byte("k"), Value: value}, "changed": {Key: []byte("k"), Value: changed},
		"cut": {Key: []byte("k"), Value: value[:len(value)-1]}, "short": {Key: []byte("k"), Value: value[:5]},
		"key": {Key: []byte("other"), Value: value}, "plain": {Key: []byte("k"), Value: []byte("value")},
	} {
		r.Topic = topic
		send(t, direct, r)
		got, err := read(t, addr, "ann", topic, 1)
		if topic == "copy" {
			if err != nil || string(got[0].Value) != "value" {
				t.Error("a copied topic:", got, err)
			}
		} else if !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("%s: the consumer gets %v, error %v", topic, describeAll(got), err)
		}
	}
	c.Unencrypted = "pass"
	passes, _ := newFilter(t, c, keyLine("one", 'k'))
	if got, err := read(t, startProxy(t, b.Addr(), passes), "ann", "plain", 1); err != nil || string(got[0].Value) != "value" {
		t.Error("unencrypted: pass:", got, err)
	}
}
