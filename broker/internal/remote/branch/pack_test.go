package branch_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	. "weir/broker/internal/remote/branch"
	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
	"weir/wal"
	"weir/wal/vfs"
)

// produceToEach creates a topic, and writes a record with a random value to each partition.
func (b *bed) produceToEach(topic string, partitions, size int) (values [][]byte) {
	b.t.Helper()
	if _, err := b.adm.CreateTopic(b.t.Context(), int32(partitions), 1, nil, topic); err != nil {
		b.t.Fatal(err)
	}
	var all []*kgo.Record
	for n := range int32(partitions) {
		value := make([]byte, size)
		rand.Read(value)
		values = append(values, value)
		all = append(all, &kgo.Record{Topic: topic, Partition: n, Value: value})
	}
	if err := b.client.ProduceSync(b.t.Context(), all...).FirstErr(); err != nil {
		b.t.Fatal(err)
	}
	return values
}

// beginEach lets the branch begin to fetch the records of all partitions, as a Fetch does.
func beginEach(branch *Branch, topic string, partitions int) {
	for n := range int32(partitions) {
		_, _, _, _ = readOnce(remotelog.Ended, branch.Part(topic, n), 0, false) // fails until they arrive
	}
}

// checkEach compares the record of each partition with its value.
func checkEach(t *testing.T, branch *Branch, topic string, values [][]byte) {
	t.Helper()
	beginEach(branch, topic, len(values))
	for n, value := range values {
		run, _, next, err := readOnce(t.Context(), branch.Part(topic, int32(n)), 0, true)
		if err != nil || next != 1 || !bytes.Contains(run, value) {
			t.Fatalf("partition %d: %d bytes up to offset %d without the record: %v", n, len(run), next, err)
		}
	}
}

// listCache returns the logs in the cache whose names match a pattern.
func (b *bed) listCache(pattern string) []string {
	b.t.Helper()
	names, err := filepath.Glob(filepath.Join(b.cfg.Dir, "branch-cache", pattern, "wal", "0*"))
	if err != nil {
		b.t.Fatal(err)
	}
	return names
}

// TestSmallPartitionsShareALog reads them also after a restart without the source.
func TestSmallPartitionsShareALog(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	values := b.produceToEach("t", 200, 100)
	b.open()
	checkEach(t, b.branch, "t", values)
	if files := b.listCache("*"); len(files) != 1 {
		t.Errorf("the cache has %d files with records, want 1", len(files))
	}
	if err := b.source.Close(); err != nil {
		t.Fatal(err)
	}
	b.reopen()
	checkEach(t, b.branch, "t", values)
	if x := b.branch.Progress()[0]; x.Here != 200 || x.Bytes < 200*100 || x.Bytes > 200*200 {
		t.Errorf("progress %+v", x)
	}
}

// heldConn counts the requests to a source. They wait while the test holds the lock.
type heldConn struct {
	net.Conn
	hold     *sync.RWMutex
	requests *atomic.Int32
}

func (c heldConn) Write(request []byte) (int, error) {
	c.hold.RLock()
	defer c.hold.RUnlock()
	c.requests.Add(1)
	return c.Conn.Write(request)
}

// TestSmallPartitionsShareRequests includes records for which a shared response has no room.
func TestSmallPartitionsShareRequests(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	small := b.produceToEach("small", 400, 100)
	large := b.produceToEach("large", 10, 200_000)
	b.open()
	b.finishLog()
	var hold sync.RWMutex
	var requests atomic.Int32
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		return heldConn{c, &hold, &requests}, err
	}
	b.cfg.Source = source.New(source.Config{Seeds: []string{b.source.Addr()}, Dial: dial})
	defer b.cfg.Source.Close()
	if err := b.cfg.Source.RefreshTopics(t.Context(), []string{"small", "large"}); err != nil {
		t.Fatal(err)
	}
	branch, err := Open(b.cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer branch.Close()
	hold.Lock()
	beginEach(branch, "small", len(small))
	hold.Unlock()
	checkEach(t, branch, "small", small)
	if n := requests.Load(); n > 100 {
		t.Errorf("the source got %d requests for 400 partitions", n)
	}
	checkEach(t, branch, "large", large)
}

// TestPacksLeaveTheCache reads more small partitions than fit, and restarts with branch.copy.
func TestPacksLeaveTheCache(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs this test, which writes 100 MB")
	}
	t.Parallel()
	b := newBed(t)
	values := b.produceToEach("t", 200, 30_000)
	b.cfg.CacheBytes = 2 << 20
	b.open()
	for range 2 {
		checkEach(t, b.branch, "t", values)
		b.reopen()
		if x := b.branch.Progress()[0]; x.Bytes > 2<<20 || x.Bytes < 1<<19 {
			t.Errorf("the cache has %d bytes, and its limit is 2 MiB", x.Bytes)
		}
	}
	here := b.branch.Progress()[0].Here
	if err := b.source.Close(); err != nil {
		t.Fatal(err)
	}
	b.cfg.Copy = true
	b.cfg.CacheBytes = 1
	b.reopen()
	if x := b.branch.Progress()[0]; x.Here != here {
		t.Errorf("a branch that copies has kept %d of %d records", x.Here, here)
	}
}

// TestDamagedPack fetches again what a power failure has taken from a pack.
func TestDamagedPack(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	values := b.produceToEach("t", 50, 100)
	b.open()
	checkEach(t, b.branch, "t", values)
	b.finishLog()
	file := b.listCache("pack-0")[0]
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	changed := slices.Clone(data)
	changed[bytes.Index(data, values[20])]++
	for _, damaged := range [][]byte{data[:len(data)/2], changed} {
		cfg := b.cfg
		cfg.Dir = t.TempDir()
		name, _ := filepath.Rel(b.cfg.Dir, file)
		err := errors.Join(os.CopyFS(cfg.Dir, os.DirFS(b.cfg.Dir)),
			os.WriteFile(filepath.Join(cfg.Dir, name), damaged, 0o644))
		if err != nil {
			t.Fatal(err)
		}
		branch, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		checkEach(t, branch, "t", values)
		branch.Close()
	}
}

// TestPackOnAFullDisk respects the reserve of the disk.
func TestPackOnAFullDisk(t *testing.T) {
	t.Parallel()
	files := vfs.NewFault(vfs.OS, "")
	files.SetSpace(&vfs.Space{Total: 1 << 30})
	b := newBed(t)
	b.cfg.Files = files
	values := b.produceToEach("t", 2, 100)
	b.open()
	_, _, _, err := readOnce(t.Context(), b.branch.Part("t", 0), 0, false)
	if !errors.Is(err, protocol.KafkaStorageError) {
		t.Errorf("without room: %v", err)
	}
	files.SetSpace(&vfs.Space{Total: 1 << 30, Usable: 1 << 29})
	checkEach(t, b.branch, "t", values)
}

// TestPackAnswersLikeALog compares a run in a pack with the same run in a log of its own.
func TestPackAnswersLikeALog(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.createTopic("t", nil)
	for n := range 5 {
		b.produceMany("t", n+1, 50)
	}
	b.open()
	packed := b.branch.Part("t", 0)
	listAll(t, packed, 0, false)
	if len(b.listCache("pack-0")) != 1 {
		t.Fatal("the run is not in a pack")
	}
	b.cfg.Dir = t.TempDir()
	b.cfg.Copy = true
	b.open()
	own := b.branch.Part("t", 0)
	listAll(t, own, 0, false)
	for from := range own.End() {
		for _, size := range []int{0, 130, 400, 1 << 20} {
			for _, atLeastOne := range []bool{false, true} {
				q := remotelog.Range{From: from, Limit: own.End(), MaxBytes: size, AtLeastOne: atLeastOne}
				if got, want := readRange(t, packed, q), readRange(t, own, q); got != want {
					t.Fatalf("%+v:\n%s, want\n%s", q, got, want)
				}
			}
		}
		for ms := int64(999); ms < 1007; ms++ {
			got, err := packed.FindTime(t.Context(), ms, from)
			want, wantErr := own.FindTime(t.Context(), ms, from)
			if got != want || err != nil || wantErr != nil {
				t.Fatalf("time %d from offset %d: %+v, %v; want %+v, %v", ms, from, got, err, want, wantErr)
			}
		}
	}
}

// readRange returns the batches in hexadecimal digits.
func readRange(t *testing.T, p remotelog.Part, q remotelog.Range) string {
	t.Helper()
	var batches remotelog.Batches
	defer batches.Records.Release()
	if err := p.Read(t.Context(), &q, &batches); err != nil {
		t.Fatal(err)
	}
	data, err := wal.ReadData(&batches.Records, new([]byte))
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", data)
}
