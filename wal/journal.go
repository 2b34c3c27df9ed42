package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// The checkpoint of a log directory is a journal. When the state of a log changes, the new state is
// appended to the file. The last record of each log is valid. When the file is several times larger
// than the valid records, it is rewritten. Numbers are the sizes in bytes; all fixed integers are
// little-endian:
//
//	magic "Wck1" 4, length of the body 4, CRC-32C of the body 4, body
//
//	body: kind 1 (1 is a state, 2 a removal), name; and for a state: log start, segment, position,
//	entry index, next offset, bytes, number of hints, and the key and value of each hint.
//	Strings are a varint length and bytes; numbers are varints.
//
// An incomplete record at the end is ignored. An invalid record before a valid one means that the
// file is damaged. It may have lowered a position, so the positions before it are discarded.
const (
	journalName   = direntry.WALCheckpoint
	journalMagic  = 0x316b6357
	journalHead   = 12
	journalMaxLen = 1 << 20
	// How much larger than twice the valid records the file may be.
	journalSlack = 1 << 20

	recordState   = 1
	recordRemoved = 2
)

// position is a position up to which a log is known to be valid and durable. The file segment has
// this many bytes, the next entry has the number index, and the next batch has the offset next. The
// zero value means that no position is known.
type position struct {
	segment uint64
	bytes   int64
	index   uint64
	next    int64
}

func (p position) isBefore(q position) bool {
	return p.segment < q.segment || p.segment == q.segment && p.bytes < q.bytes
}

// state is what the checkpoint contains for a log.
type state struct {
	start int64
	pos   position
	// size is the size of the log at pos. It is used for the disk usage until the log is loaded.
	size  int64
	hints map[string]int64

	// source is the source of the state, and generation its generation at that time. writeStates
	// ignores states of an earlier generation. If source is nil, the state is always valid.
	source     *flusher
	generation int64
	// serial orders the states of a source, because they may be written in another order.
	serial int64
}

// journal is the open checkpoint file. Each record is written with a single write(2), and sync
// makes all of them durable.
type journal struct {
	fs  vfs.FS
	dir string

	mu        sync.Mutex
	file      vfs.File // nil if the file must be rewritten before the next record
	size      int64
	states    map[string]*state
	liveBytes int64 // size of the valid records
	written   uint64
	missing   bool // a write failed: the file lacks a state, or its name may not be durable

	// removed has the logs whose removal is not durable yet, with the value of written after it.
	removed map[string]uint64

	serials atomic.Int64

	// Lock order: syncMu, mu, inUse.
	syncMu sync.Mutex
	inUse  sync.Mutex // held while file is synced or closed
	synced uint64
}

func (j *journal) path() string { return j.dir + "/" + journalName }

// openJournal reads the checkpoint and opens it for writing. damaged is set if it had to discard
// positions.
func openJournal(fsys vfs.FS, dir string) (j *journal, damaged bool, err error) {
	if j, damaged, err = readJournal(fsys, dir); err != nil || j.size == 0 {
		return j, damaged, err // the next record rewrites the file, because j.file is nil
	}
	if j.file, err = fsys.OpenFile(j.path(), os.O_WRONLY|os.O_APPEND, 0); err != nil {
		return nil, false, fmt.Errorf("open checkpoint: %w", err)
	}
	return j, false, nil
}

// readJournal reads the checkpoint. It sets the size only if all records are valid.
func readJournal(fsys vfs.FS, dir string) (j *journal, damaged bool, err error) {
	j = &journal{
		fs:      fsys,
		dir:     dir,
		states:  make(map[string]*state),
		removed: make(map[string]uint64),
	}
	data, err := readAll(fsys, j.path())
	if errors.Is(err, fs.ErrNotExist) {
		return j, false, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("read checkpoint: %w", err)
	}
	whole := true
	for rest := data; len(rest) > 0; {
		if body, n := nextRecord(rest); n > 0 && j.replayRecord(body) {
			rest = rest[n:]
			continue
		}
		whole = false
		if rest = findRecord(rest[1:]); rest != nil {
			damaged = true
			for _, st := range j.states {
				st.pos = position{}
				delete(st.hints, denseHint)
			}
		}
	}
	if whole {
		j.size = int64(len(data))
	}
	return j, damaged, nil
}

func nextRecord(data []byte) (body []byte, n int) {
	if len(data) < journalHead || binary.LittleEndian.Uint32(data) != journalMagic {
		return nil, 0
	}
	size := int(binary.LittleEndian.Uint32(data[4:]))
	if size > journalMaxLen || size > len(data)-journalHead {
		return nil, 0
	}
	body = data[journalHead : journalHead+size]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(data[8:]) {
		return nil, 0
	}
	return body, journalHead + size
}

// findRecord returns data from its first valid record on, or nil if it has none.
func findRecord(data []byte) []byte {
	magic := binary.LittleEndian.AppendUint32(nil, journalMagic)
	for {
		at := bytes.Index(data, magic)
		if at < 0 {
			return nil
		}
		if _, n := nextRecord(data[at:]); n > 0 {
			return data[at:]
		}
		data = data[at+1:]
	}
}

// replayRecord applies a record. It returns false if the record is invalid.
func (j *journal) replayRecord(body []byte) bool {
	d := decoder{b: body}
	kind := d.byte()
	name := d.string()
	if d.bad {
		return false
	}
	if kind == recordRemoved {
		j.dropState(name)
		return true
	}
	st := &state{
		start: d.int(),
		pos: position{
			segment: uint64(d.int()),
			bytes:   d.int(),
			index:   uint64(d.int()),
			next:    d.int(),
		},
	}
	st.size = d.int()
	for n := d.int(); n > 0 && !d.bad; n-- {
		if st.hints == nil {
			st.hints = make(map[string]int64)
		}
		key := d.string()
		st.hints[key] = d.int()
	}
	if d.bad || kind != recordState {
		return false
	}
	j.dropState(name)
	j.states[name] = st
	j.liveBytes += int64(journalHead + len(body))
	return true
}

func (j *journal) dropState(name string) {
	if old := j.states[name]; old != nil {
		j.liveBytes -= int64(len(appendState(nil, name, old)))
		delete(j.states, name)
	}
}

func appendState(dst []byte, name string, st *state) []byte {
	head := len(dst)
	dst = append(dst, make([]byte, journalHead)...)
	dst = append(dst, recordState)
	dst = appendString(dst, name)
	for _, v := range [...]int64{
		st.start, int64(st.pos.segment), st.pos.bytes, int64(st.pos.index), st.pos.next, st.size,
	} {
		dst = binary.AppendVarint(dst, v)
	}
	dst = binary.AppendVarint(dst, int64(len(st.hints)))
	for _, key := range slices.Sorted(maps.Keys(st.hints)) {
		dst = binary.AppendVarint(appendString(dst, key), st.hints[key])
	}
	return sealRecord(dst, head)
}

func appendRemoved(dst []byte, name string) []byte {
	head := len(dst)
	dst = append(dst, make([]byte, journalHead)...)
	return sealRecord(appendString(append(dst, recordRemoved), name), head)
}

func sealRecord(dst []byte, head int) []byte {
	body := dst[head+journalHead:]
	binary.LittleEndian.PutUint32(dst[head:], journalMagic)
	binary.LittleEndian.PutUint32(dst[head+4:], uint32(len(body)))
	binary.LittleEndian.PutUint32(dst[head+8:], crc32.Checksum(body, castagnoli))
	return dst
}

func appendString(dst []byte, s string) []byte {
	return append(binary.AppendVarint(dst, int64(len(s))), s...)
}

// decoder decodes the output of appendState. bad is set if the data is too short.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) byte() byte {
	if len(d.b) == 0 {
		d.bad = true
		return 0
	}
	v := d.b[0]
	d.b = d.b[1:]
	return v
}

func (d *decoder) int() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 {
		d.bad, d.b = true, nil
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) string() string {
	n := d.int()
	if n < 0 || n > min(int64(len(d.b)), math.MaxInt32) {
		d.bad, d.b = true, nil
		return ""
	}
	s := string(d.b[:n])
	d.b = d.b[n:]
	return s
}
