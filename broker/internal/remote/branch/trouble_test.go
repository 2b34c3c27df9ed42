package branch_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	. "weir/broker/internal/remote/branch"
	"weir/broker/internal/remote/source"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/wal/vfs"
)

// TestSourceDeletesRecords deletes records at the source that the branch has, and others that it
// does not have.
func TestSourceDeletesRecords(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	for range 10 {
		b.produceMany("t", 10, 50_000)
	}
	b.open()
	p := b.branch.Part("t", 0)
	here := int64(0)
	for here*50_000 <= 1<<20 { // with less in the cache, the next read would begin to read ahead
		var err error
		if _, _, here, err = readOnce(t.Context(), p, here, false); err != nil {
			t.Fatal(err)
		}
	}
	// Let the stream end that reads ahead: the branch then has some of the records.
	b.reopen()
	p = b.branch.Part("t", 0)
	if _, err := b.adm.DeleteRecords(t.Context(), deleteTo("t", 95)); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := readOnce(t.Context(), p, 0, false); err != nil || p.Start() != 0 {
		t.Errorf("records in the cache: %v, the part starts at %d", err, p.Start())
	}
	from := here
	var err error
	for err == nil && from < 95 {
		_, _, from, err = readOnce(t.Context(), p, from, false)
	}
	if !errors.Is(err, protocol.OffsetOutOfRange) || p.Start() != 95 {
		t.Errorf("deleted records: %v, the part starts at %d, want 95", err, p.Start())
	}
	if got := listAll(t, p, 95, false); len(got) != 5 {
		t.Errorf("got %d records after the deleted ones, want 5", len(got))
	}
	b.finishLog()
	if n := strings.Count(b.log.String(), "the source cluster deleted records"); n != 1 {
		t.Errorf("%d lines in the log about the deleted records", n)
	}
}

// TestSourceDeletesRecordsAhead lets a client read records in the cache, while the source no longer
// has those after them. Only a client that needs the missing records moves the start of the part.
func TestSourceDeletesRecordsAhead(t *testing.T) {
	t.Parallel()
	deleteRecords := func(b *bed) error {
		_, err := b.adm.DeleteRecords(t.Context(), deleteTo("t", 95))
		return err
	}
	deleteTopic := func(b *bed) error {
		_, err := b.adm.DeleteTopics(t.Context(), "t")
		return err
	}
	causes := []struct {
		name   string
		cause  func(b *bed) error
		copies bool  // the branch tries to copy everything
		start  int64 // of the part when a client has asked for the missing records
	}{
		{"records", deleteRecords, false, 95},
		{"topic", deleteTopic, false, 100},
		{"topic and copy", deleteTopic, true, 100},
	}
	for _, c := range causes {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := newBed(t)
			b.createTopic("t", nil)
			for range 10 {
				b.produceMany("t", 10, 50_000)
			}
			b.open()
			if _, _, _, err := readOnce(t.Context(), b.branch.Part("t", 0), 0, false); err != nil {
				t.Fatal(err)
			}
			if err := b.branch.Close(); err != nil { // ends the stream that reads ahead
				t.Fatal(err)
			}
			if err := c.cause(b); err != nil {
				t.Fatal(err)
			}
			b.cfg.Copy = c.copies
			b.open()
			if c.copies {
				awaitProgress(t, b.branch, func(all []Progress) bool { return all[0].Gone })
			}
			p := b.branch.Part("t", 0)
			if err := Load(p); err != nil {
				t.Fatal(err)
			}
			here := b.branch.Progress()[0].Here
			// After the first of these reads, the branch tries to read ahead.
			for _, from := range []int64{here - 1, 0, here - 1} {
				if _, _, _, err := readOnce(t.Context(), p, from, false); err != nil {
					t.Errorf("records in the cache: %v", err)
				}
				if err := AwaitStreams(t.Context(), p); err != nil {
					t.Fatal(err)
				}
				if p.Start() != 0 {
					t.Errorf("the part starts at %d, although no client needs the deleted records", p.Start())
				}
			}
			found, err := p.FindTime(t.Context(), 1005, 0)
			if err != nil || found.Offset != 5 {
				t.Errorf("the first record of a time: %+v, %v, want offset 5", found, err)
			}
			found, err = p.FindTime(t.Context(), 2000, 0)
			if err != nil || found.Offset != -1 || p.Start() != 0 {
				t.Errorf("no record of a time: %+v, %v, the part starts at %d", found, err, p.Start())
			}
			_, _, _, err = readOnce(t.Context(), p, here, false)
			if !errors.Is(err, protocol.OffsetOutOfRange) || p.Start() != c.start {
				t.Errorf("deleted records: %v, the part starts at %d, want %d", err, p.Start(), c.start)
			}
			b.finishLog()
			log := b.log.String()
			if n := strings.Count(log, "the source cluster deleted") + strings.Count(log, "a topic was deleted"); n != 1 {
				t.Errorf("%d lines in the log about what the source has deleted", n)
			}
		})
	}
}

// TestSourceStartMoves deletes records at the source before any client reads them. The branch
// notices that by itself.
func TestSourceStartMoves(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	b.produceMany("t", 100, 10)
	b.open()
	p := b.branch.Part("t", 0)
	for _, to := range []int64{30, 100} {
		if _, err := b.adm.DeleteRecords(t.Context(), deleteTo("t", to)); err != nil {
			t.Fatal(err)
		}
		ReadStarts(t.Context(), b.branch)
		if p.Start() != to {
			t.Errorf("the part starts at %d, want %d", p.Start(), to)
		}
	}
}

func deleteTo(topic string, offset int64) kadm.Offsets {
	o := kadm.Offsets{}
	o.AddOffset(topic, 0, offset, -1)
	return o
}

// TestTopicIsGone deletes a topic at the source and creates another one with its name.
func TestTopicIsGone(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"", "2.1"} {
		b := newBed(t, brokertest.Set("emulate.version", release))
		b.createTopic("t", nil)
		b.createTopic("u", nil)
		b.produceMany("t", 100, 10)
		b.produceMany("u", 100, 10)
		b.open()
		want := listAll(t, b.branch.Part("t", 0), 0, false)
		if _, err := b.adm.DeleteTopics(t.Context(), "t", "u"); err != nil {
			t.Fatal(err)
		}
		if release == "" {
			b.createTopic("u", nil)
			b.client = newKafkaClient(t, b.source.Addr()) // the old one has the id of the old topic
			b.produceMany("u", 200, 10)
		}
		u := b.branch.Part("u", 0)
		_, _, _, err := readOnce(t.Context(), u, 0, false)
		if !errors.Is(err, protocol.OffsetOutOfRange) || u.Start() != 100 {
			t.Errorf("a topic that is gone: %v, the part starts at %d", err, u.Start())
		}
		compareRecords(t, "in the cache", listAll(t, b.branch.Part("t", 0), 0, false), want)
		if x := b.branch.Progress()[1]; !x.Gone {
			t.Errorf("progress %+v", x)
		}
		if n := strings.Count(b.log.String(), "a topic was deleted"); n != 1 {
			t.Errorf("%d lines in the log about the topic", n)
		}
	}
}

// TestSourceIsDown stops the source and starts it again.
func TestSourceIsDown(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	settings := []brokertest.Option{
		brokertest.Set("log.dirs", dir), brokertest.Set("listeners", "PLAINTEXT://"+testport.FreeAddress(t)),
	}
	b := newBed(t, settings...)
	SetPatience(&b.cfg, 1200*time.Millisecond) // at most a second until the next connection
	b.createTopic("t", nil)
	b.createTopic("u", nil)
	b.produceMany("t", 100, 10)
	b.produceMany("u", 100, 10)
	b.open()
	want := listAll(t, b.branch.Part("t", 0), 0, false)
	if err := b.source.Close(); err != nil {
		t.Fatal(err)
	}
	b.reopen()
	compareRecords(t, "in the cache", listAll(t, b.branch.Part("t", 0), 0, false), want)
	u := b.branch.Part("u", 0)
	short, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, _, _, err := readOnce(short, u, 0, false); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a client that waits for a short time: %v", err)
	}
	for range 2 {
		if _, _, _, err := readOnce(t.Context(), u, 0, false); !errors.Is(err, protocol.KafkaStorageError) {
			t.Errorf("without the source: %v", err)
		}
	}
	if n := strings.Count(b.log.String(), "cannot read from the source cluster"); n != 1 {
		t.Errorf("%d lines in the log about the outage", n)
	}
	brokertest.Start(t, settings...)
	if got := listAll(t, u, 0, false); len(got) != 100 {
		t.Errorf("got %d records after the outage", len(got))
	}
	b.finishLog()
	if !strings.Contains(b.log.String(), "can be read again") {
		t.Error("the log does not say that the outage is over")
	}
}

// TestNewLeaders reads from a cluster while its leaders are stopped one after the other.
func TestNewLeaders(t *testing.T) {
	t.Parallel()
	cluster := brokertest.StartCluster(t, 3)
	b := &bed{t: t, log: &lockedText{}}
	b.client = newKafkaClient(t, cluster.Addrs()[0], kgo.SeedBrokers(cluster.Addrs()...))
	b.adm = kadm.NewClient(b.client)
	if _, err := b.adm.CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, cluster.Wait)
	b.produceMany("t", 3000, 1000)
	s := source.New(source.Config{Seeds: cluster.Addrs(), Dial: (&net.Dialer{}).DialContext})
	defer s.Close()
	point, err := ReadPoint(t.Context(), s, Options{})
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{
		Dir: t.TempDir(), Source: s, Point: point, CacheBytes: 1 << 20,
		Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
	}
	SetPatience(&cfg, testwait.Limit) // an election takes long on a busy machine
	branch, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer branch.Close()
	p := branch.Part("t", 0)
	for range testenv.Rounds(1, 3) {
		l, err := s.Leader(source.TopicPartition{Topic: "t"})
		if err != nil {
			t.Fatal(err)
		}
		if err := cluster.Stop(l.Broker); err != nil {
			t.Fatal(err)
		}
		if got := listAll(t, p, 0, false); len(got) != 3000 {
			t.Errorf("got %d records", len(got))
		}
		if err := cluster.Restart(testwait.Context(t), l.Broker); err != nil {
			t.Fatal(err)
		}
		testwait.For(t, cluster.Wait) // until then, the cluster cannot lose another broker
	}
}

// TestKill copies the files of a branch while it fetches, as if the process was killed, and damages
// the end of each file.
func TestKill(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	tx := newKafkaClient(t, b.source.Addr(), kgo.TransactionalID("x"))
	for i := range 100 {
		if err := tx.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		r := &kgo.Record{Topic: "t", Value: make([]byte, 20_000)}
		if err := tx.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := tx.EndTransaction(t.Context(), kgo.TransactionEndTry(i%3 == 0)); err != nil {
			t.Fatal(err)
		}
	}
	b.open()
	p := b.branch.Part("t", 0)
	want := b.listSource("t", 0, p.End(), true)
	for next := int64(0); next < 100; {
		var err error
		if _, _, next, err = readOnce(t.Context(), p, next, true); err != nil {
			t.Fatal(err)
		}
	}
	for _, cut := range []int64{0, 1, 1000} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(b.cfg.Dir)); err != nil {
			t.Fatal(err)
		}
		err := filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
			if err == nil && !info.IsDir() && info.Size() > cut && filepath.Base(path) != ".lock" {
				err = os.Truncate(path, info.Size()-cut)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		cfg := b.cfg
		cfg.Dir = dir
		killed, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		compareRecords(t, "after a kill", listAll(t, killed.Part("t", 0), 0, true), want)
		if err := killed.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDiskIsFull reads while the cache has no room, and after there is room again.
func TestDiskIsFull(t *testing.T) {
	t.Parallel()
	const reserve = 10 << 20 // of a disk with 1,000 MiB
	full := &vfs.Space{Total: 100 * reserve}
	files := vfs.NewFault(vfs.OS, "")
	files.SetSpace(full)
	b := newBed(t)
	b.cfg.Files = files
	topics := []string{"t", "u"} // each is an outage of its own
	for _, topic := range topics {
		b.createTopic(topic, nil)
		b.produceMany(topic, 100, 1000)
	}
	b.open()
	for _, topic := range topics {
		files.SetSpace(full)
		p := b.branch.Part(topic, 0)
		for range 2 {
			if _, _, _, err := readOnce(t.Context(), p, 0, false); !errors.Is(err, protocol.KafkaStorageError) {
				t.Errorf("without room for %s: %v", topic, err)
			}
		}
		files.SetSpace(&vfs.Space{Total: full.Total, Usable: reserve + 150_000}) // for one topic
		if got := listAll(t, p, 0, false); len(got) != 100 {
			t.Errorf("got %d records of %s when there was room again", len(got), topic)
		}
	}
	b.finishLog()
	for _, line := range []string{"cannot cache records", "can be read again"} {
		if n := strings.Count(b.log.String(), line); n != len(topics) {
			t.Errorf("%d lines in the log with %q, want %d", n, line, len(topics))
		}
	}
}
