package branch

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	compat "weir/compat-tests"
)

// startOldKafka starts Kafka 0.11, the oldest release that can be a source.
func startOldKafka(t *testing.T) *compat.Broker {
	t.Helper()
	cmd := exec.Command("old/run.sh", t.TempDir())
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	compat.Begin(t, cmd)
	line, err := bufio.NewReader(stdout).ReadString('\n')
	address, ok := strings.CutPrefix(strings.TrimSpace(line), "ready: ")
	if err != nil || !ok {
		t.Fatalf("Kafka 0.11 printed %q, %v\n%s", line, err, &stderr)
	}
	return &compat.Broker{Addr: address}
}

// oldTopics are the topics of Kafka 0.11 and their settings. Messages of format 0 and 1 can come
// from producers of any age.
var oldTopics = map[string]map[string]string{
	"format-0":        {"message.format.version": "0.9.0"},
	"format-1":        {"message.format.version": "0.10.2"},
	"format-2":        {},
	"raised":          {"message.format.version": "0.10.2"},
	"time-of-broker":  {"message.format.version": "0.10.2", "message.timestamp.type": "LogAppendTime"},
	"compacted":       {"message.format.version": "0.10.2", "cleanup.policy": "compact", "segment.ms": "500", "min.cleanable.dirty.ratio": "0.01"},
	"transactions-v2": {},
}

// TestKafka011 compares a branch with Kafka 0.11, whose logs have messages of all formats.
func TestKafka011(t *testing.T) {
	t.Parallel()
	x := &bed{t: t, source: startOldKafka(t)}
	old := kgo.MaxVersions(kversion.V0_11_0())
	adm := kadm.NewClient(x.connect(x.source, old))
	for name, settings := range oldTopics {
		all := map[string]*string{}
		for k, v := range settings {
			all[k] = &v
		}
		if _, err := adm.CreateTopic(x.limit(), 1, 1, all, name); err != nil {
			t.Fatal(err)
		}
	}
	x.writeOld(old)
	newer := "0.11.0"
	if _, err := adm.AlterTopicConfigsState(x.limit(), []kadm.AlterConfig{{Name: "message.format.version", Value: &newer}},
		"raised"); err != nil {
		t.Fatal(err)
	}
	x.writeOld(old)
	committed := kadm.Offsets{}
	committed.AddOffset("format-1", 0, 77, -1)
	if err := adm.CommitAllOffsets(x.limit(), "g", committed); err != nil {
		t.Fatal(err)
	}
	x.awaitCleaner()

	x.branch = compat.Start(t, "branch="+x.source.Addr)
	if x.branch.IsKafka() {
		t.Skip("Kafka has no branches")
	}
	for name := range oldTopics {
		for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
			got, want := x.read(x.branch, level, name), x.read(x.source, level, name)
			for i := range want { // format 0 has no timestamps, which franz-go shows in two ways
				want[i] = strings.Replace(want[i], fmt.Sprint(" at ", time.Time{}.UnixMilli()), " at -1", 1)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: the branch has\n%.500s\nand the source\n%.500s", name, got, want)
			}
		}
	}
	offsets, err := kadm.NewClient(x.connect(x.branch)).FetchOffsets(x.limit(), "g")
	if o, ok := offsets.Lookup("format-1", 0); err != nil || !ok || o.At != 77 {
		t.Errorf("the group has the offsets %v, %v", offsets, err)
	}
}

// writeOld writes to all topics in every compression, and a few transactions.
func (x *bed) writeOld(old kgo.Opt) {
	x.t.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
	} {
		c := x.connect(x.source, old, kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(5000), kgo.DisableIdempotentWrite())
		var all []*kgo.Record
		for name := range oldTopics {
			// franz-go cannot read LZ4 in format 0, whose checksums are wrong.
			if name == "format-0" && codec == kgo.Lz4Compression() {
				continue
			}
			for i := range 100 {
				value := strings.Repeat(fmt.Sprint(i), r.IntN(50))
				all = append(all, &kgo.Record{Topic: name, Key: fmt.Append(nil, r.IntN(20)), Value: []byte(value)})
			}
		}
		if err := c.ProduceSync(x.limit(), all...).FirstErr(); err != nil {
			x.t.Fatal(err)
		}
	}
	c := x.connect(x.source, old, kgo.TransactionalID("x"))
	for i := range 6 {
		err := c.BeginTransaction()
		err = errors.Join(err, c.ProduceSync(x.limit(), &kgo.Record{Topic: "transactions-v2", Value: []byte("v")}).FirstErr())
		if err = errors.Join(err, c.EndTransaction(x.limit(), kgo.TransactionEndTry(i%2 == 0))); err != nil {
			x.t.Fatal(err)
		}
	}
}

// awaitCleaner waits until the cleaner has removed records, and has nothing left to do.
func (x *bed) awaitCleaner() {
	x.t.Helper()
	var last []string
	for range 60 {
		now := x.read(x.source, kgo.ReadUncommitted(), "compacted")
		if len(now) < 700 && slices.Equal(now, last) {
			return
		}
		last = now
		time.Sleep(2 * time.Second) // the cleaner does not report when it has finished
	}
	x.t.Fatal("the source does not compact its topic")
}
