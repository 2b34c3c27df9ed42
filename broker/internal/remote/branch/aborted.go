package branch

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sort"
	"sync"

	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// abortedSuffix is the end of the names of files with aborted transactions.
const abortedSuffix = ".aborted"

// abortedTxns are the aborted transactions among the records of a run. The index of package wal
// cannot have them, because it needs the marker of each transaction, and a run can end before it.
//
// For each response of the source with aborted transactions, the file has a group. All integers are
// little-endian, and numbers are sizes in bytes:
//
//	CRC-32C of the rest of the group 4, number of transactions 4, first offset 8, next offset 8,
//	transactions: producer id 8, first offset 8, last offset 8
//
// A transaction that goes on after the response ends with it, and is there again in the next group.
type abortedTxns struct {
	files vfs.FS
	path  string

	mu     sync.Mutex
	groups []abortedGroup // ordered by offset
	count  int
}

// abortedGroup has the aborted transactions among the records from one offset to below another.
type abortedGroup struct {
	from, to int64
	txns     []record.AbortedTxn
}

const (
	groupHead  = 24
	abortedTxn = 24
	manyTxns   = 100
)

// openAborted reads the file of a run, if there is one. It removes the records from the run's log
// whose aborted transactions may have been in a damaged part of the file.
func openAborted(files vfs.FS, path string, log *wal.Log) (*abortedTxns, error) {
	x := &abortedTxns{files: files, path: path}
	data, err := vfs.ReadFile(files, path)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	}
	if err != nil {
		return nil, err
	}
	if intact, size := parseAborted(data, math.MaxInt64); size < len(data) {
		known := log.Start()
		if len(intact) > 0 {
			known = intact[len(intact)-1].to
		}
		if err := log.TruncateTo(known); err != nil {
			return nil, err
		}
	}
	groups, size := parseAborted(data, log.End())
	// The log lacks the records of the other groups, usually because the process was killed.
	if size < len(data) {
		if err := files.Truncate(path, int64(size)); err != nil {
			return nil, err
		}
	}
	for _, g := range groups {
		x.insert(g)
	}
	return x, nil
}

// parseAborted returns the groups in a file that begin below end, and their size.
func parseAborted(data []byte, end int64) (groups []abortedGroup, size int) {
	le := binary.LittleEndian
	for {
		b := data[size:]
		if len(b) < groupHead {
			return groups, size
		}
		n := int64(le.Uint32(b[4:]))
		if n > int64(len(b)-groupHead)/abortedTxn {
			return groups, size
		}
		b = b[:groupHead+n*abortedTxn]
		if crc32.Checksum(b[4:], castagnoli) != le.Uint32(b) {
			return groups, size
		}
		g := abortedGroup{from: int64(le.Uint64(b[8:])), to: int64(le.Uint64(b[16:]))}
		if g.from >= end {
			return groups, size
		}
		size += len(b)
		for b = b[groupHead:]; len(b) > 0; b = b[abortedTxn:] {
			g.txns = append(g.txns, record.AbortedTxn{
				ProducerID:  int64(le.Uint64(b)),
				FirstOffset: int64(le.Uint64(b[8:])),
				LastOffset:  int64(le.Uint64(b[16:])),
			})
		}
		groups = append(groups, g)
	}
}

func (g *abortedGroup) encode() []byte {
	le := binary.LittleEndian
	b := le.AppendUint32(make([]byte, 4, groupHead+abortedTxn*len(g.txns)), uint32(len(g.txns)))
	b = le.AppendUint64(b, uint64(g.from))
	b = le.AppendUint64(b, uint64(g.to))
	for _, t := range g.txns {
		b = le.AppendUint64(b, uint64(t.ProducerID))
		b = le.AppendUint64(b, uint64(t.FirstOffset))
		b = le.AppendUint64(b, uint64(t.LastOffset))
	}
	le.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	return b
}

// insert adds a group in its place. Groups almost always come in order.
func (x *abortedTxns) insert(g abortedGroup) {
	i := len(x.groups)
	for i > 0 && x.groups[i-1].from > g.from {
		i--
	}
	x.groups = append(x.groups, abortedGroup{})
	copy(x.groups[i+1:], x.groups[i:])
	x.groups[i] = g
	x.count += len(g.txns)
}

// add stores a group. It must be durable before its records are in the log, because without it a
// consumer would get records that were never committed.
func (x *abortedTxns) add(g abortedGroup) error {
	f, err := x.files.OpenFile(x.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(g.encode())
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if len(x.groups) == 0 { // the file is new
		if err := x.files.SyncDir(filepath.Dir(x.path)); err != nil {
			return err
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.insert(g)
	return nil
}

// hasMany reports whether there are so many transactions that readers should not get all of them.
func (x *abortedTxns) hasMany() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.count > manyTxns
}

// appendOverlapping appends the transactions that have an offset in [from, limit), each once, in
// the order of their first offsets.
func (x *abortedTxns) appendOverlapping(
	dst []record.AbortedTxn, from, limit int64,
) []record.AbortedTxn {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.count == 0 {
		return dst
	}
	seen := map[record.AbortedTxn]bool{}
	i := sort.Search(len(x.groups), func(i int) bool { return x.groups[i].to > from })
	for ; i < len(x.groups) && x.groups[i].from < limit; i++ {
		for _, t := range x.groups[i].txns {
			key := record.AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset}
			if t.LastOffset >= from && t.FirstOffset < limit && !seen[key] {
				seen[key] = true
				dst = append(dst, t)
			}
		}
	}
	sort.Slice(dst, func(i, j int) bool { return dst[i].FirstOffset < dst[j].FirstOffset })
	return dst
}

// removeAborted removes the file of a run.
func removeAborted(files vfs.FS, path string) error {
	if err := files.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
