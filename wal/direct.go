package wal

import (
	"errors"
	"io"
	"os"
	"unsafe"

	"weir/wal/vfs"
)

// directBytes is the size of a read that bypasses the page cache, and so gets no readahead.
const directBytes = 1 << 20

// directReader reads a file in aligned blocks, as direct I/O requires.
type directReader struct {
	file      vfs.File
	size      int64
	step      func(n int) error
	buf       []byte
	pos, have int64 // the part of the file that is in buf
}

// readFile calls use with a reader of a file that bypasses the page cache, if the file system
// supports that.
func (c *Scrubber) readFile(d *Dir, path string, use func(f io.ReaderAt, size int64) error) error {
	f, err := openDirect(d.fs, path)
	if err != nil {
		if f, err = d.fs.OpenFile(path, os.O_RDONLY, 0); err != nil {
			return err
		}
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if c.buf == nil {
		n := directBytes
		if b := d.opts.Budget; b != nil {
			n = min(n, max(b.Limits.Shared()/256/scanWindow, 1)*scanWindow)
		}
		b := make([]byte, n+sectorBytes)
		c.buf = b[-uintptr(unsafe.Pointer(&b[0]))%sectorBytes:][:n]
	}
	return use(&directReader{file: f, size: info.Size(), step: c.Step, buf: c.buf}, info.Size())
}

// Fd returns the descriptor, for skipHole.
func (r *directReader) Fd() uintptr { return r.file.Fd() }

// ReadAt implements io.ReaderAt.
func (r *directReader) ReadAt(b []byte, pos int64) (n int, err error) {
	for n < len(b) {
		at := pos + int64(n)
		if at >= r.size {
			return n, io.EOF
		}
		if at < r.pos || at >= r.pos+r.have {
			if err := r.fill(at - at%sectorBytes); err != nil {
				return n, err
			}
		}
		n += copy(b[n:], r.buf[at-r.pos:r.have])
	}
	return n, nil
}

func (r *directReader) fill(pos int64) error {
	want := min(int64(len(r.buf)), r.size-pos)
	got, err := r.file.ReadAt(r.buf[:(want+sectorBytes-1)/sectorBytes*sectorBytes], pos)
	if r.have = 0; int64(got) < want { // otherwise an error concerns the bytes after the end
		if errors.Is(err, io.EOF) {
			return readError(io.EOF)
		}
		return err
	}
	r.pos, r.have = pos, want
	return r.step(int(want))
}
