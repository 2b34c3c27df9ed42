package wal

import (
	"errors"
	"io"
	"slices"

	"weir/internal/sys/buffer"
	"weir/wal/vfs"
)

// The padding of a compacted segment has a byte for each removed entry, and can have gigabytes. It
// is a hole, which is never read or written. Padding that a copy has allocated is read like data.

// padFile extends a file to size with a hole.
func padFile(f vfs.File, size int64) error {
	markSparse(f.Fd())
	return f.Truncate(size)
}

// skipHole returns the first position from pos on that may be allocated, but at most end.
func skipHole(r io.ReaderAt, pos, end int64) int64 {
	if f, ok := r.(interface{ Fd() uintptr }); ok && pos < end {
		pos = max(pos, nextData(f.Fd(), pos, end))
	}
	return min(pos, end)
}

// skipZeros returns the position of the first byte from pos on that is not zero, or else end.
func skipZeros(r io.ReaderAt, pos, end int64) (int64, error) {
	buf := buffer.Get(scanStep)
	defer buf.Release()
	for ; pos < end; pos = skipHole(r, pos+scanStep, end) {
		n, err := r.ReadAt(buf.B[:min(scanStep, end-pos)], pos)
		if i := slices.IndexFunc(buf.B[:n], func(c byte) bool { return c != 0 }); i >= 0 {
			return pos + int64(i), nil
		}
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return pos, err
		}
	}
	return end, nil
}

var errNotZero = errors.New("the padding after the batches is not zero")

// checkPadding returns errNotZero unless the n bytes at pos are zero.
func checkPadding(r io.ReaderAt, pos, n int64) error {
	at, err := skipZeros(r, pos, pos+n)
	if err == nil && at < pos+n {
		return errNotZero
	}
	return err
}

// copyPadded copies a file. The zeros at its end become a hole.
func copyPadded(out, in vfs.File) error {
	info, err := in.Stat()
	if err != nil {
		return err
	}
	for pos := int64(0); ; {
		at, err := skipZeros(in, pos, info.Size())
		if err != nil {
			return err
		}
		if at == info.Size() {
			return padFile(out, at)
		}
		if _, err := io.Copy(out, io.NewSectionReader(in, pos, at+scanWindow-pos)); err != nil {
			return err
		}
		pos = at + scanWindow
	}
}
