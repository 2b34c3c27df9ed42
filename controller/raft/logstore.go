package raft

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/report/nodehealth"
	"weir/internal/sys/descriptor"
	"weir/wal/vfs"

	"github.com/hashicorp/raft"
	"github.com/tidwall/wal"
)

// Each Raft entry is stored as one entry of the library's log, with the same index:
//
//	crc u32     CRC-32C of the index (u64) and everything after the crc
//	version u8  1
//	type u8
//	first u64   index of the first entry written in the same call, see findLaterWrite
//	term u64
//	time i64    AppendedAt in Unix nanoseconds, math.MinInt64 if unset
//	size u32    size of the data that follows; the rest is Extensions
const (
	entryVersion = 1
	entryHeader  = 4 + 1 + 1 + 8 + 8 + 8 + 4
	noTime       = -1 << 63
)

// logName is the directory of the log.
const logName = "log"

// segmentBytes is the file size at which the log rolls. It is small because the library keeps the
// last file in memory.
const segmentBytes = 1 << 20

// logStore is Raft's log on tidwall/wal. It implements raft.LogStore and raft.MonotonicLogStore.
//
// It works around the weaknesses of the library. A mutex guards all calls, because reading a cold
// file is a data race. Each entry has a CRC. Torn writes are removed before the library opens the
// log. The directory is synced when a file is created. After a failed write nothing more is
// written, unless the disk was full: then the write is undone and may be retried.
type logStore struct {
	disk    disk
	dir     string
	failed  func(error)       // called for the first write that failed and could not be undone
	full    func(error)       // called for a write that was undone because the disk was full
	storing func([]*raft.Log) // called before entries are written; may be nil
	// Called with stored entries before StoreLogs returns; may be nil.
	stored  func([]*raft.Log)
	durable *durableFile // lowered before entries are deleted; stored raises it
	// Reports whether a snapshot replaces an unreadable entry; may be nil.
	superseded func(index uint64, damage error) bool
	// running is set once Raft's goroutines call the store. They would panic if an entry cannot
	// be read. Instead, the store ends the goroutine.
	running atomic.Bool

	mu       sync.Mutex
	log      *wal.Log
	first    uint64 // 0 if the log is empty
	last     uint64
	tail     int // size of the last file
	tailPath string
	tailFile vfs.File // for syncs; nil until the first one
	broken   error
	buf      []byte
	batch    wal.Batch
}

var errCorrupt = errors.New("the entry is corrupt")

// openLog opens a log that recovery has verified and repaired.
func openLog(dir string, disk disk, failed, full func(error)) (*logStore, error) {
	s := &logStore{disk: disk, dir: dir, failed: failed, full: full}
	if err := disk.files().MkdirAll(dir, vfs.PrivateDir); err != nil {
		return nil, err
	}
	err := disk.finishTruncation(dir)
	if err == nil {
		err = s.openLibrary()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return s, nil
}

// openLibrary opens the library's log. It creates the first file in an empty directory.
func (s *logStore) openLibrary() error {
	_, path, err := lastSegment(s.dir)
	if err == nil && path == "" {
		err = s.createSegment(1)
		if err == nil {
			err = s.disk.syncDir(filepath.Dir(s.dir))
		}
	}
	if err != nil {
		return err
	}
	// The library modifies the options, so each call needs its own.
	err = s.disk.direct(vfs.Rename, s.dir, func() error {
		log, err := openWAL(s.dir, &wal.Options{
			SegmentSize:      1 << 40,
			SegmentCacheSize: 1,
			NoCopy:           true,
			AllowEmpty:       true,
			NoSync:           true, // see syncTail
		})
		if err == nil {
			s.log = log
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.readBounds()
}

func (s *logStore) readBounds() error {
	first, err := s.log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return err
	}
	s.first, s.last = first, last
	if first > last {
		s.first, s.last = 0, 0
	}
	// undoWrite truncates the segment to this size, so it must not be a guess.
	_, path, err := lastSegment(s.dir)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	s.tail, s.tailPath = int(info.Size()), path
	return nil
}

// syncTail makes what the library has written to the last file durable.
func (s *logStore) syncTail() (err error) {
	if s.disk.unsynced {
		return nil
	}
	if s.tailFile == nil {
		if s.tailFile, err = s.disk.files().OpenFile(s.tailPath, os.O_WRONLY, 0); err != nil {
			return err
		}
	}
	return s.tailFile.Sync()
}

// closeTail must be called before the last file is replaced or removed, or another one follows it.
func (s *logStore) closeTail() {
	if s.tailFile != nil {
		s.tailFile.Close()
		s.tailFile = nil
	}
}

// fail records the first error and reports it.
func (s *logStore) fail(err error) error {
	if s.broken == nil {
		s.broken = err
		s.failed(err)
	}
	return err
}

// rejectWrites makes all later writes fail, without reporting a failure.
func (s *logStore) rejectWrites(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = cmp.Or(s.broken, err)
}

// FirstIndex returns the first index, or 0 if the log is empty.
func (s *logStore) FirstIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.first, nil
}

// LastIndex returns the last index, or 0 if the log is empty.
func (s *logStore) LastIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last, nil
}

// IsMonotonic reports that the log has no gaps. Raft therefore deletes the whole log after it has
// installed a snapshot.
func (s *logStore) IsMonotonic() bool { return true }

// GetLog is read for Raft's goroutines only: see running.
func (s *logStore) GetLog(index uint64, l *raft.Log) error {
	err := s.read(index, l)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) && s.running.Load() {
		runtime.Goexit()
	}
	return err
}

// read reads an entry. The caller owns its data.
func (s *logStore) read(index uint64, l *raft.Log) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first == 0 || index < s.first || index > s.last {
		return raft.ErrLogNotFound
	}
	b, err := descriptor.Await(func() ([]byte, error) { return s.log.Read(index) })
	if err == nil {
		_, err = decodeEntry(index, b, l)
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%s: entry %d: %w", s.dir, index, err)
	if s.running.Load() {
		if s.superseded != nil && s.superseded(index, err) {
			return raft.ErrLogNotFound
		}
		return s.fail(err)
	}
	return err
}

// StoreLog appends one entry.
func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries and returns when they are on disk. If the first entry does not follow
// the last one, the log must be empty and then starts at that entry.
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	if s.storing != nil {
		s.storing(logs)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil {
		return s.broken
	}
	defer s.disk.health.Begin(nodehealth.Sync).End()
	next, err := s.log.LastIndex()
	if err != nil {
		return s.fail(err)
	}
	if first := logs[0].Index; first != next+1 {
		if s.first != 0 {
			return fmt.Errorf("entry %d does not follow entry %d", first, s.last)
		}
		if err := s.restartAt(first); err != nil {
			return s.fail(err)
		}
	} else if s.tail > segmentBytes {
		err = s.startSegment()
	}
	if err == nil {
		err = s.writeEntries(logs)
	}
	if noSpace(err) {
		if uerr := s.undoWrite(); uerr != nil {
			return s.fail(errors.Join(err, uerr))
		}
		s.full(err)
		return err
	}
	if err != nil {
		return s.fail(err)
	}
	if s.stored != nil {
		s.stored(logs)
	}
	return nil
}

// undoWrite restores the log after a write that failed because the disk was full. The write may
// have stored a part of the entries, or created a file.
func (s *logStore) undoWrite() error {
	first := s.first
	last := s.last
	tail := int64(s.tail)
	s.closeTail()
	if err := s.log.Close(); err != nil && !errors.Is(err, wal.ErrClosed) {
		return err
	}
	index, path, err := lastSegment(s.dir)
	if err != nil {
		return err
	}
	if index > last && last > 0 {
		tail = 0 // the file is new, so nothing was stored in it
	}
	if err := s.disk.cutFile(path, tail); err != nil {
		return err
	}
	if err := s.openLibrary(); err != nil {
		return err
	}
	if s.first != first || s.last != last {
		return fmt.Errorf("%w: the log has entries %d to %d, want %d to %d", errCorrupt, s.first,
			s.last, first, last)
	}
	return nil
}

func (s *logStore) writeEntries(logs []*raft.Log) error {
	size := 0
	for _, l := range logs {
		size += entryHeader + len(l.Data) + len(l.Extensions)
	}
	if cap(s.buf) < size {
		s.buf = make([]byte, 0, size)
	}
	b := s.buf[:0]
	stored := 0
	s.batch.Clear()
	var prefix [binary.MaxVarintLen64]byte
	for _, l := range logs {
		start := len(b)
		b = appendEntry(b, l, logs[0].Index)
		s.batch.Write(l.Index, b[start:len(b):len(b)])
		stored += binary.PutUvarint(prefix[:], uint64(len(b)-start)) + len(b) - start
	}
	err := s.disk.direct(vfs.Write, s.tailPath, func() error { return s.log.WriteBatch(&s.batch) })
	if err == nil {
		err = s.syncTail()
	}
	s.batch.Clear()
	if cap(s.buf) > segmentBytes/4 {
		s.buf, s.batch = nil, wal.Batch{}
	}
	if err != nil {
		return err
	}
	if s.first == 0 {
		s.first = logs[0].Index
	}
	s.last = logs[len(logs)-1].Index
	s.tail += stored
	return nil
}

func appendEntry(b []byte, l *raft.Log, first uint64) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0, entryVersion, byte(l.Type))
	b = binary.BigEndian.AppendUint64(b, first)
	b = binary.BigEndian.AppendUint64(b, l.Term)
	at := int64(noTime)
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	b = binary.BigEndian.AppendUint64(b, uint64(at))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Data)))
	b = append(b, l.Data...)
	b = append(b, l.Extensions...)
	binary.BigEndian.PutUint32(b[start:], entrySum(l.Index, b[start+4:]))
	return b
}

func entrySum(index uint64, b []byte) uint32 {
	var i [8]byte
	binary.BigEndian.PutUint64(i[:], index)
	return crc32.Update(crc32.Checksum(i[:], castagnoli), castagnoli, b)
}

// decodeEntry decodes an entry and returns the first index of its write. l may be nil.
func decodeEntry(index uint64, b []byte, l *raft.Log) (first uint64, err error) {
	if len(b) < entryHeader || binary.BigEndian.Uint32(b) != entrySum(index, b[4:]) {
		return 0, errCorrupt
	}
	if b[4] != entryVersion {
		return 0, newerFormat(b[4])
	}
	first = binary.BigEndian.Uint64(b[6:])
	n := uint64(binary.BigEndian.Uint32(b[30:]))
	if n > uint64(len(b)-entryHeader) {
		return 0, errCorrupt
	}
	if l == nil {
		return first, nil
	}
	*l = raft.Log{Index: index, Type: raft.LogType(b[5]), Term: binary.BigEndian.Uint64(b[14:])}
	if at := int64(binary.BigEndian.Uint64(b[22:])); at != noTime {
		l.AppendedAt = time.Unix(0, at)
	}
	rest := append([]byte(nil), b[entryHeader:]...)
	l.Data = rest[:n:n]
	if uint64(len(rest)) > n {
		l.Extensions = rest[n:]
	}
	return first, nil
}

// startSegment continues the log in a new file. The old one is already on disk.
func (s *logStore) startSegment() error {
	s.closeTail()
	if err := s.log.Close(); err != nil {
		return err
	}
	if err := s.createSegment(s.last + 1); err != nil {
		return err
	}
	return s.openLibrary()
}

// restartAt removes all entries, and continues the log at index.
func (s *logStore) restartAt(index uint64) error {
	s.closeTail()
	if err := s.log.Close(); err != nil {
		return err
	}
	segments, err := listSegments(s.dir)
	if err != nil {
		return err
	}
	// The newest goes first, so that a crash leaves no gap, which would count as damage.
	for _, segment := range slices.Backward(segments) {
		if err := s.disk.files().Remove(segment.path); err != nil {
			return err
		}
		if err := s.disk.syncDir(s.dir); err != nil {
			return err
		}
	}
	if err := s.createSegment(index); err != nil {
		return err
	}
	return s.openLibrary()
}

// createSegment creates the empty file of a log that continues at index.
func (s *logStore) createSegment(index uint64) error {
	f, err := s.disk.files().OpenFile(filepath.Join(s.dir, fmt.Sprintf("%020d", index)),
		os.O_CREATE|os.O_EXCL|os.O_WRONLY, vfs.PrivateFile)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	return s.disk.syncDir(s.dir)
}

// removeReplaced removes the log if it ends before the newest snapshot's last entry, or conflicts with
// it. That happens after a crash during the installation of a snapshot. No entry could follow the old ones.
func (s *logStore) removeReplaced(index, term uint64) error {
	first, _ := s.FirstIndex()
	last, _ := s.LastIndex()
	var own raft.Log
	conflicts := s.read(index, &own) == nil && own.Term != term
	if first == 0 || last >= index && !conflicts {
		return nil
	}
	return s.DeleteRange(first, last)
}

// DeleteRange deletes entries at the start or the end of the log, or all of them.
func (s *logStore) DeleteRange(min, max uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil {
		return s.broken
	}
	if s.first == 0 || min > max || max < s.first || min > s.last {
		return nil
	}
	if max >= s.last {
		kept := s.first - 1
		if min > s.first {
			kept = min - 1
		}
		if err := s.durable.lower(kept); err != nil {
			return s.fail(err)
		}
	}
	s.closeTail()
	var err error
	switch {
	case min <= s.first && max >= s.last:
		err = s.restartAt(s.last + 1)
	case min <= s.first:
		err = s.truncate((*wal.Log).TruncateFront, max+1)
	case max >= s.last:
		err = s.truncate((*wal.Log).TruncateBack, min-1)
	default:
		return fmt.Errorf("cannot delete entries %d to %d from the middle of %d to %d", min, max,
			s.first, s.last)
	}
	if err == nil {
		err = s.disk.syncDir(s.dir)
	}
	if err == nil {
		err = s.readBounds()
	}
	if noSpace(err) && (min > s.first || max < s.last) {
		// Nothing has changed: the library first writes a copy of the remaining entries. Raft tries
		// again, also as a follower whose last entries conflict with those of a new leader.
		return err
	}
	if err != nil {
		return s.fail(err)
	}
	return s.log.ClearCache()
}

// close closes the log. The store must not be used afterwards.
func (s *logStore) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken == nil {
		s.broken = wal.ErrClosed
	}
	s.closeTail()
	if s.disk.unsynced && runtime.GOOS != "windows" { // where an open file cannot be removed
		return nil // the library would sync the file; the garbage collector closes it
	}
	return s.log.Close()
}
