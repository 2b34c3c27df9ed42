package storage_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/protocol"
	"weir/wal/vfs"
)

// below matches the operations of some kinds on files in a directory, and counts those after the
// first.
type below struct {
	dir   string
	kinds []vfs.Kind
	seen  atomic.Int32
}

func (b *below) match(op vfs.Op) bool {
	return testbed.IsDataFile(b.dir, op.Path) && slices.Contains(b.kinds, op.Kind)
}

// counter is a file system that counts the operations that below matches.
type counter struct {
	vfs.FS
	below *below
}

func (c counter) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return countedFile{f, name, c.below}, nil
}

type countedFile struct {
	vfs.File
	name  string
	below *below
}

func (f countedFile) Sync() error {
	if f.below.match(vfs.Op{Kind: vfs.Sync, Path: f.name}) {
		f.below.seen.Add(1)
	}
	return f.File.Sync()
}

// byDirectory returns the partitions of a topic in each of two directories.
func byDirectory(f *faulty, topic string) (first, second []int32) {
	_, where := f.logDirs()
	for name, i := range where {
		var p int32
		if _, err := fmt.Sscanf(name, topic+"-%d", &p); err != nil {
			continue
		}
		if i == 0 {
			first = append(first, p)
		} else {
			second = append(second, p)
		}
	}
	slices.Sort(first)
	slices.Sort(second)
	return first, second
}

// A failed sync takes its directory offline until the restart and is never repeated. The other
// directory continues, and clients see the state of both. After a restart all acknowledged records
// are there.
func TestFailedSync(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	both := "log.dirs=" + a + "," + b
	disk := vfs.NewFault(vfs.OS, "")
	syncs := &below{dir: b, kinds: []vfs.Kind{vfs.Sync}}
	f := startFaulty(t, counter{disk, syncs}, both)
	f.mustCreate("synced", 4, map[string]string{"flush.messages": "1"})
	f.mustCreate("t", 4, nil)
	for p := range int32(4) {
		f.mustProduce("synced", p, []byte("kept"))
		f.mustProduce("t", p, []byte("kept"))
	}
	_, lost := byDirectory(f, "synced")
	left, alsoLost := byDirectory(f, "t")
	if len(lost) == 0 || len(left) == 0 || len(alsoLost) == 0 {
		t.Fatal("all partitions are in one directory")
	}
	disk.Fail(1, syscall.EIO, syncs.match)
	syncs.seen.Store(0)
	if _, code := f.produce("synced", lost[0], []byte("unsafe")); code != protocol.KafkaStorageError {
		t.Fatalf("produce with a failed sync: %v", code)
	}
	testbed.Eventually(t, "the controller knows", func() bool { return slices.Equal(f.offlinePartitions("t"), alsoLost) })
	for _, p := range alsoLost {
		if _, code := f.produce("t", p, []byte("refused")); code != protocol.KafkaStorageError {
			t.Errorf("produce to the lost directory: %v", code)
		}
		if _, _, code := f.fetch("t", p, 0); code != protocol.KafkaStorageError {
			t.Errorf("fetch from the lost directory: %v", code)
		}
		if _, code := f.offset("t", p, -1); code != protocol.KafkaStorageError {
			t.Errorf("offsets of the lost directory: %v", code)
		}
	}
	for _, p := range left {
		f.mustProduce("t", p, []byte("more"))
	}
	f.mustCreate("after", 3, nil)
	for p := range int32(3) {
		f.mustProduce("after", p, []byte("kept"))
	}
	if codes, _ := f.logDirs(); !slices.Equal(codes, []protocol.Code{protocol.None, protocol.KafkaStorageError}) {
		t.Errorf("log directories: %v", codes)
	}
	if err := f.stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	if n := syncs.seen.Load(); n != 1 {
		t.Errorf("%d syncs in a directory after the first had failed", n)
	}
	f = startFaulty(t, vfs.OS, both)
	for p := range int32(4) {
		for _, topic := range []string{"synced", "t"} {
			// With flush.messages=1 readers see only synced records, and the first use after a
			// restart syncs the log.
			testbed.Eventually(t, fmt.Sprintf("%s-%d is readable", topic, p), func() bool { return f.all(topic, p, 0)[0] == "kept" })
			f.mustProduce(topic, p, []byte("again"))
		}
	}
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
}

// When the checkpoint cannot be written, DeleteRecords fails and deletes nothing.
func TestFailedWrite(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	both := "log.dirs=" + a + "," + b
	disk := vfs.NewFault(vfs.OS, "")
	f := startFaulty(t, disk, both)
	f.mustCreate("t", 2, nil)
	for p := range int32(2) {
		f.mustProduce("t", p, []byte("kept"))
	}
	_, lost := byDirectory(f, "t")
	disk.Fail(1, syscall.EIO, (&below{dir: b, kinds: []vfs.Kind{vfs.Write}}).match)
	if low, code := f.deleteRecords("t", lost[0], 1); code != protocol.KafkaStorageError {
		t.Fatalf("DeleteRecords with a failed write: %d, %v", low, code)
	}
	f.mustProduce("t", 1-lost[0], []byte("more"))
	if _, code := f.produce("t", lost[0], []byte("refused")); code != protocol.KafkaStorageError {
		t.Errorf("produce: %v", code)
	}
	if err := f.stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	f = startFaulty(t, vfs.OS, both)
	for p := range int32(2) {
		if got := f.all("t", p, 0); got[0] != "kept" {
			t.Errorf("partition %d after the restart: %v", p, got)
		}
	}
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
}

// unreadable is a disk whose files can be opened, but whose descriptors cannot be read.
type unreadable struct {
	vfs.FS
	fd atomic.Uintptr // 0: the real descriptors
}

type unreadableFile struct {
	vfs.File
	disk *unreadable
}

func (u *unreadable) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	return unreadableFile{f, u}, err
}

func (f unreadableFile) Fd() uintptr {
	if fd := f.disk.fd.Load(); fd != 0 {
		return fd
	}
	return f.File.Fd()
}

// A failed read takes its directory offline, as a failed write does. The client gets
// KAFKA_STORAGE_ERROR, or the end of its connection if a part of the response was sent already. The
// other directory continues.
func TestFailedRead(t *testing.T) {
	for _, late := range []bool{false, true} {
		t.Run(fmt.Sprint("late=", late), func(t *testing.T) {
			a, b := t.TempDir(), t.TempDir()
			both := "log.dirs=" + a + "," + b
			disk := vfs.NewFault(vfs.OS, "")
			files := &unreadable{FS: disk}
			f := startFaulty(t, files, both)
			f.mustCreate("t", 2, nil)
			value := []byte("kept")
			if late {
				value = bytes.Repeat(value, 50<<10) // large enough to be sent from the file
			}
			for p := range int32(2) {
				f.mustProduce("t", p, value)
			}
			left, lost := byDirectory(f, "t")
			if late {
				// reads at its beginning fail: nothing is mapped there
				mem, err := os.Open("/proc/self/mem")
				if err != nil {
					t.Skip(err) // only Linux has a file that can be opened but not read
				}
				defer mem.Close()
				files.fd.Store(mem.Fd())
				q := kmsg.NewPtrFetchRequest()
				q.SetVersion(11)
				q.ReplicaID, q.MaxBytes = -1, 1<<20
				q.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{Partition: lost[0], PartitionMaxBytes: 1 << 20}}}}
				if _, err := testbed.Exchange(f.nc, q, 1000); err == nil {
					t.Fatal("records came that cannot be read")
				}
				files.fd.Store(0)
				f.connect()
			} else {
				disk.Fail(1, syscall.EIO, (&below{dir: b, kinds: []vfs.Kind{vfs.Read}}).match)
				if _, _, code := f.fetch("t", lost[0], 0); code != protocol.KafkaStorageError {
					t.Fatalf("fetch with a failed read: %v", code)
				}
			}
			if _, code := f.produce("t", lost[0], []byte("refused")); code != protocol.KafkaStorageError {
				t.Errorf("produce: %v", code)
			}
			testbed.Eventually(t, "the controller knows", func() bool { return slices.Equal(f.offlinePartitions("t"), lost) })
			f.mustProduce("t", left[0], []byte("more"))
			if codes, _ := f.logDirs(); !slices.Equal(codes, []protocol.Code{protocol.None, protocol.KafkaStorageError}) {
				t.Errorf("log directories: %v", codes)
			}
			if err := f.stop(); err != nil {
				t.Errorf("stop: %v", err)
			}
			f = startFaulty(t, vfs.OS, both)
			if got := f.all("t", lost[0], 0); got[0] != string(value) {
				t.Errorf("%d records after the restart", len(got))
			}
		})
	}
}

// The broker ends with one line when it loses the directory of the metadata, or the last log
// directory.
func TestLostMetadataDirectory(t *testing.T) {
	for name, settings := range map[string]func(a, b string) string{
		"the metadata's": func(a, b string) string { return "log.dirs=" + a + "," + b },
		"the last":       func(a, b string) string { return "log.dirs=" + a },
	} {
		t.Run(name, func(t *testing.T) {
			a, b := t.TempDir(), t.TempDir()
			dirs := []string{settings(a, b)}
			if name == "the last" {
				dirs = append(dirs, "metadata.log.dir="+b)
			}
			disk := vfs.NewFault(vfs.OS, "")
			f := startFaulty(t, disk, dirs...)
			f.mustCreate("t", 2, map[string]string{"flush.messages": "1"})
			for p := range int32(2) {
				f.mustProduce("t", p, []byte("kept"))
			}
			first, _ := byDirectory(f, "t")
			disk.Fail(1, syscall.EIO, (&below{dir: a, kinds: []vfs.Kind{vfs.Sync}}).match)
			q := testbed.ProduceRequest(9, "t", testbed.GoodBatch())
			q.Topics[0].Partitions[0].Partition = first[0]
			resp, err := testbed.Exchange(f.nc, q, 1000) // the broker may end before it has answered
			if err == nil {
				if code := protocol.Code(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); code != protocol.KafkaStorageError {
					t.Fatalf("produce with a failed sync: %v", code)
				}
			}
			if err := f.b.Wait(); err == nil || strings.Contains(err.Error(), "\n") || !strings.Contains(err.Error(), "director") {
				t.Errorf("the broker ended with %v", err)
			}
			f.stop()
			f = startFaulty(t, vfs.OS, dirs...)
			for p := range int32(2) {
				testbed.Eventually(t, fmt.Sprintf("partition %d is readable", p), func() bool { return f.all("t", p, 0)[0] == "kept" })
			}
			if err := f.stop(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// deleteRecords moves the log start offset.
func (f *faulty) deleteRecords(topic string, partition int32, offset int64) (low int64, code protocol.Code) {
	f.t.Helper()
	q := kmsg.NewPtrDeleteRecordsRequest()
	q.TimeoutMillis = int32(testbed.Patience.Milliseconds())
	qt := kmsg.NewDeleteRecordsRequestTopic()
	qt.Topic = topic
	qt.Partitions = append(qt.Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: partition, Offset: offset})
	q.Topics = append(q.Topics, qt)
	p := ask[*kmsg.DeleteRecordsResponse](f, q, 2).Topics[0].Partitions[0]
	return p.LowWatermark, protocol.Code(p.ErrorCode)
}
