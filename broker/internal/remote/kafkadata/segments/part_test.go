package segments

import (
	"bufio"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// readCheckpoint returns the offset of a partition in a checkpoint of Kafka, or -1.
func readCheckpoint(t testing.TB, file, topic string, partition int32) int64 {
	t.Helper()
	f, err := os.Open(file)
	if os.IsNotExist(err) {
		return -1
	}
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if len(words) == 3 && words[0] == topic && words[1] == strconv.Itoa(int(partition)) {
			at, _ := strconv.ParseInt(words[2], 10, 64)
			return at
		}
	}
	return -1
}

// openSample opens a partition as a broker does.
func openSample(t testing.TB, data, topic string, partition int32) *Part {
	t.Helper()
	_, err := os.Stat(filepath.Join(data, ".kafka_cleanshutdown"))
	p, err := Open(vfs.OS, filepath.Join(data, topic+"-"+strconv.Itoa(int(partition))), Options{
		Start:   max(0, readCheckpoint(t, filepath.Join(data, "log-start-offset-checkpoint"), topic, partition)),
		Flushed: readCheckpoint(t, filepath.Join(data, "recovery-point-offset-checkpoint"), topic, partition),
		Clean:   err == nil,
	})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Aborted transactions are ordered by their markers. A long one is found even if shorter ones,
// which begin after the range, precede it in that order.
func TestLongAbortedTransaction(t *testing.T) {
	txns := []record.AbortedTxn{
		{ProducerID: 1, FirstOffset: 20, LastOffset: 21},
		{ProducerID: 2, FirstOffset: 30, LastOffset: 31},
		{ProducerID: 3, FirstOffset: 5, LastOffset: 40},
		{ProducerID: 4, FirstOffset: 41, LastOffset: 42},
	}
	p := &Part{segments: []*segment{{isChecked: true, aborted: txns}}}
	for from := range int64(44) {
		for limit := from + 1; limit <= 44; limit++ {
			want := slices.DeleteFunc(slices.Clone(txns), func(x record.AbortedTxn) bool {
				return x.LastOffset < from || x.FirstOffset >= limit
			})
			if got, err := p.findAborted(from, limit); err != nil || !slices.Equal(got, want) {
				t.Fatalf("offsets %d to %d: got %v, %v, want %v", from, limit, got, err, want)
			}
		}
	}
}

// kept is a record as a consumer sees it.
type kept struct {
	offset, timestamp int64
	epoch             int32
	key, value        string
	isAborted         bool
}

// consume reads all records, as a consumer does.
func consume(t testing.TB, p *Part, maxBytes int) []kept {
	t.Helper()
	var all []kept
	var memory []byte
	for from := p.Start(); from < p.End(); {
		var r remotelog.Batches
		q := remotelog.Range{From: from, Limit: p.End(), MaxBytes: maxBytes, AtLeastOne: true, Committed: true}
		if err := p.Read(t.Context(), &q, &r); err != nil {
			t.Fatalf("%s from %d on: %v", p.dir, from, err)
		}
		if r.Records.Size == 0 {
			break
		}
		run, err := wal.ReadData(&r.Records, &memory)
		if err != nil {
			t.Fatal(err)
		}
		for len(run) > 0 {
			var b record.Batch
			if b, run, err = record.Next(run); err != nil || !b.CheckCRC() {
				t.Fatalf("%s: a damaged batch at %d: %v", p.dir, from, err)
			}
			if b.NextOffset() <= from {
				t.Fatalf("%s: a batch that ends at %d after %d", p.dir, b.NextOffset(), from)
			}
			isAborted := b.Transactional() && slices.ContainsFunc(r.Aborted, func(x record.AbortedTxn) bool {
				return x.ProducerID == b.ProducerID() && x.FirstOffset <= b.BaseOffset() && b.BaseOffset() <= x.LastOffset
			})
			if !b.Control() {
				err = record.Records(b, func(x *record.Record) bool {
					if x.Offset >= from {
						all = append(all, kept{x.Offset, x.Timestamp, b.LeaderEpoch(), text(x.Key), text(x.Value), isAborted})
					}
					return true
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			from = b.NextOffset()
		}
		r.Records.Release()
	}
	return all
}

func text(b []byte) string {
	if b == nil {
		return "null"
	}
	return "=" + string(b)
}

func textOf(s *string) string {
	if s == nil {
		return "null"
	}
	return "=" + *s
}

// Consumers get what they get from Kafka.
func TestSamples(t *testing.T) {
	for _, name := range kafkadatatest.All {
		if name == kafkadatatest.Kafka44ThreeKilled {
			continue
		}
		t.Run(name, func(t *testing.T) {
			data := filepath.Join(kafkadatatest.Unpack(t, name), "data")
			a := kafkadatatest.ReadAnswers(t, name)
			for _, want := range a.Partitions {
				p := openSample(t, data, want.Topic, want.Partition)
				end := want.End
				if want.Topic == "transfers" && strings.HasSuffix(name, "killed") && p.End() == end-1 {
					end-- // Kafka has added the marker of a transaction
				}
				if p.Start() != want.Start || p.End() != end {
					t.Errorf("%s-%d: from %d to %d, want %d to %d", want.Topic, want.Partition, p.Start(), p.End(), want.Start, end)
				}
				var records []kept
				for _, r := range a.Records {
					if r.Topic != want.Topic || r.Partition != want.Partition {
						continue
					}
					epoch := int32(-1)
					if r.Epoch != nil {
						epoch = *r.Epoch
					}
					records = append(records, kept{
						r.Offset, r.Timestamp, epoch, textOf(r.Key), textOf(r.Value), r.Offset < want.LastStable && !r.Committed,
					})
				}
				for _, size := range []int{1, 5000, 1 << 20} {
					compare(t, consume(t, p, size), records)
				}
			}
		})
	}
}

func compare(t *testing.T, got, want []kept) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("record %d is %+v, want %+v", i, got[i], want[i])
			return
		}
	}
	if len(got) != len(want) {
		t.Errorf("%d records, want %d", len(got), len(want))
	}
}

// Files that Kafka can build again may be missing or damaged. Clients do not notice.
func TestDamagedFiles(t *testing.T) {
	name := kafkadatatest.Kafka44Stopped
	data := filepath.Join(kafkadatatest.Unpack(t, name), "data")
	want := map[string][]kept{}
	topics := []string{"orders-2", "prices.v1", "transfers"}
	for _, topic := range topics {
		p := openSample(t, data, topic, 0)
		want[topic] = consume(t, p, 5000)
	}
	if !slices.ContainsFunc(want["transfers"], func(r kept) bool { return r.isAborted }) {
		t.Fatal("no record is aborted")
	}
	change := func(pattern string, fn func(path string) error) {
		t.Helper()
		files, err := filepath.Glob(filepath.Join(data, "*-0", pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: %v, %v", pattern, files, err)
		}
		for _, path := range files {
			if err := fn(path); err != nil {
				t.Fatal(err)
			}
		}
	}
	damage := func(path string) error { return os.WriteFile(path, []byte("damaged, and not by Kafka"), 0o644) }
	for _, step := range []func(){
		func() { change("leader-epoch-checkpoint", damage) },
		func() { change("*.txnindex", damage) },
		func() { change("*.snapshot", damage) },
		func() { change("*.index", damage) },
		func() { change("*.txnindex", os.Remove); change("*.index", os.Remove) },
		func() { change("*.snapshot", os.Remove) },
	} {
		step()
		for _, topic := range topics {
			p := openSample(t, data, topic, 0)
			compare(t, consume(t, p, 5000), want[topic])
			if epochs := p.Epochs(); len(epochs) != 1 || epochs[0].Epoch != 0 {
				t.Errorf("%s has the leader epochs %v", topic, epochs)
			}
		}
	}
}

// The state at the end has the open transaction, after a clean stop and after a kill.
func TestStateAtEnd(t *testing.T) {
	for _, name := range []string{kafkadatatest.Kafka44Stopped, kafkadatatest.Kafka39Killed, kafkadatatest.Kafka28Stopped} {
		data := filepath.Join(kafkadatatest.Unpack(t, name), "data")
		p := openSample(t, data, "transfers", 0)
		state, err := p.StateAt(t.Context(), p.End())
		if err != nil {
			t.Fatal(err)
		}
		producers, err := partition.ProducersOf(state)
		if err != nil {
			t.Fatal(err)
		}
		var open []int64
		for _, x := range producers {
			if x.TxnFirst >= 0 {
				open = append(open, x.TxnFirst)
			}
		}
		if !slices.Contains(open, 22) {
			t.Errorf("%s: %d producers, open transactions from %v on, want 22", name, len(producers), open)
		}
	}
}

// After a kill, Kafka's index may lack aborted transactions. Consumers get none of their records,
// also if the end is known from an earlier start.
func TestAbortedAfterKill(t *testing.T) {
	data := filepath.Join(kafkadatatest.Unpack(t, kafkadatatest.Kafka44Stopped), "data")
	want := consume(t, openSample(t, data, "transfers", 0), 5000)
	dir := filepath.Join(data, "transfers-0")
	indexes, err := filepath.Glob(filepath.Join(dir, "*"+abortedSuffix))
	if err != nil || len(indexes) == 0 {
		t.Fatal(indexes, err)
	}
	for _, path := range indexes {
		if err := os.Truncate(path, 0); err != nil {
			t.Fatal(err)
		}
	}
	first, err := Open(vfs.OS, dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	later, err := Open(vfs.OS, dir, Options{Flushed: first.End(), Clean: true, Replay: true, Indexed: first.IndexedTo()})
	if err != nil {
		t.Fatal(err)
	}
	compare(t, consume(t, later, 5000), want)
}
