package wal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	tidwall "github.com/tidwall/wal"

	"weir/internal/sys/buffer"
	"weir/wal/vfs"
)

// handle is an open tidwall/wal, positioned after the last entry of a log. It is not safe for
// concurrent use; the log's mutex guards it. After any error the handle must be closed. The library
// would keep the failed entry in memory, and a part of it may be in the file.
type handle struct {
	wal *tidwall.Log // with lend: nil if the file is closed
	// lend is set if the library writes from buffers that are lent to it (library.go). Otherwise
	// only its public API is used.
	lend      bool
	tailBytes int64 // without lend: bytes of the tail that the library keeps in memory
	ahead     blocksAhead
}

// libraryOptions returns the options of every handle. Syncing and starting new files are done by
// this package, so the library's segments never fill. Each call returns a new value, because Open
// changes it.
func libraryOptions() *tidwall.Options {
	return &tidwall.Options{
		NoSync: true, AllowEmpty: true, NoCopy: true, SegmentCacheSize: 1, SegmentSize: 1 << 50,
		DirPerms: 0o755, FilePerms: 0o644,
	}
}

// lendingHandle returns a handle that writes to f, which is positioned at the end of the last file.
// next is the index that the next entry gets.
func lendingHandle(next uint64, f *os.File) *handle {
	return &handle{wal: libraryLog(next, f), lend: true, ahead: blocksAhead{file: f}}
}

// openHandle opens a data directory with the library's public API. Its last file must be valid,
// because the library reads the whole file. next is the index that the next entry must get.
func openHandle(dir string, next uint64) (*handle, error) {
	log, err := tidwall.Open(dir, libraryOptions())
	if err != nil {
		return nil, libraryError("open", dir, err)
	}
	if last, err := log.LastIndex(); err != nil || last+1 != next {
		log.Close()
		return nil, fmt.Errorf("open %s: next entry is %d, not %d (%v): %w", dir, last+1, next, err,
			ErrCorrupt)
	}
	return &handle{wal: log}, nil
}

// loan contains the memory for one write of the library.
type loan struct {
	batch tidwall.Batch
	pos   [1]entryBounds
}

var loans = sync.Pool{New: func() any { return new(loan) }}

// unreservedCopy is the size up to which the library's copy of an entry needs no reservation.
const unreservedCopy = 64 << 10

// append writes data as the entry index, normally with a single write(2).
func (h *handle) append(index uint64, data []byte) error {
	ln := loans.Get().(*loan)
	defer loans.Put(ln)
	if !h.lend {
		ln.batch.Clear()
		ln.batch.Write(index, data)
		if err := h.wal.WriteBatch(&ln.batch); err != nil {
			return libraryError("write", "", err)
		}
		return nil
	}
	buf := buffer.Get(len(data) + maxPrefix)
	lendBatch(&ln.batch, index, data)
	lendTail(h.wal, buf.B, &ln.pos)
	err := h.wal.WriteBatch(&ln.batch)
	dropTail(h.wal)
	takeBatch(&ln.batch)
	buf.Release()
	if err != nil {
		return libraryError("write", "", err)
	}
	return nil
}

// closeFile closes the file, and frees everything that is cheap to make again. It returns false
// without lend, because the library would then have to read the file again.
func (h *handle) closeFile() bool {
	if !h.lend {
		return false
	}
	if h.wal != nil {
		h.ahead.freeUnused()
		closeLibraryLog(h.wal)
		h.wal = nil
	}
	return true
}

// reopen makes the handle write to f after closeFile, as lendingHandle does.
func (h *handle) reopen(next uint64, f *os.File) {
	h.wal = libraryLog(next, f)
	h.ahead.file = f
}

// openEnd opens a data file that must have the given size, positioned at its end. create is as in
// openFile.
func (l *Log) openEnd(index uint64, size int64, create int) (*os.File, error) {
	file, err := l.openFile(index, create)
	if err != nil {
		return nil, err
	}
	f := vfs.Unwrap(file)
	if f == nil { // tidwall/wal needs a file of the operating system
		file.Close()
		if f, err = os.OpenFile(l.walPath()+"/"+segmentName(index), os.O_WRONLY, 0); err != nil {
			return nil, err
		}
	}
	end, err := f.Seek(0, io.SeekEnd)
	if err == nil && end != size {
		err = fmt.Errorf("%s has %d bytes, not %d: %w", f.Name(), end, size, ErrCorrupt)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// close closes the file. Without lend, the library syncs it first. The error of that sync does not
// matter, because this package does its own syncs.
func (h *handle) close() {
	if h.closeFile() {
		return
	}
	h.wal.Close()
}

// libraryError adds context to an error of the library, and translates its ErrCorrupt.
func libraryError(op, dir string, err error) error {
	if errors.Is(err, tidwall.ErrCorrupt) {
		return fmt.Errorf("tidwall/wal %s %s: %w: %w", op, dir, err, ErrCorrupt)
	}
	return fmt.Errorf("tidwall/wal %s %s: %w", op, dir, err)
}
