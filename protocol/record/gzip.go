package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"sync"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
)

var (
	errGzipHeader   = errors.New("invalid header")
	errGzipChecksum = errors.New("wrong checksum")
	errDeflate      = errors.New("corrupt block")
	errTruncated    = errors.New("the data ends too early")
)

// gunzip decompresses all members of a gzip file (RFC 1952). Like Java, it ignores data behind a
// member that does not begin another. It does not use gzip.Reader, which rejects headers that Java
// accepts: those with reserved flags, or with a name or comment of 512 bytes or more.
func gunzip(dst, src []byte, limit int) ([]byte, error) {
	start := len(dst)
	for isFirst := true; ; isFirst = false {
		header, err := gzipHeaderSize(src)
		if err != nil && !isFirst {
			return dst, nil
		}
		size := len(dst)
		if err == nil {
			dst, src, err = inflate(dst, src[header:], limit-(size-start))
		}
		if err == nil {
			err = checkGzipTrailer(src, dst[size:])
		}
		if errors.Is(err, ErrTooLarge) {
			return dst[:start], err
		}
		if err != nil {
			return dst[:start], corruptError(Gzip, err)
		}
		src = src[gzipTrailer:]
	}
}

// inflater is a DEFLATE decoder with its source. Because src is an io.ByteReader, zr reads nothing
// beyond the last block.
type inflater struct {
	src bytes.Reader
	zr  io.Reader
}

var inflaters = sync.Pool{New: func() any {
	d := new(inflater)
	d.zr = flate.NewReader(&d.src)
	return d
}}

// inflate appends the data of the DEFLATE stream (RFC 1951) at the start of src to dst, and returns
// the bytes that follow the stream. It returns ErrTooLarge if the data exceeds limit bytes.
func inflate(dst, src []byte, limit int) (out, rest []byte, err error) {
	d := inflaters.Get().(*inflater)
	defer inflaters.Put(d)
	defer d.src.Reset(nil)
	d.src.Reset(src)
	err = d.zr.(flate.Resetter).Reset(&d.src, nil)
	for start := len(dst); err == nil; {
		if len(dst) == cap(dst) {
			dst = growCapacity(dst, max(4*d.src.Len(), 4<<10))
		}
		var n int
		n, err = d.zr.Read(dst[len(dst):cap(dst)]) // at most one window of 32 KiB
		dst = dst[:len(dst)+n]
		if len(dst)-start > limit {
			return dst, nil, ErrTooLarge
		}
	}
	switch {
	case errors.Is(err, io.EOF):
		return dst, src[len(src)-d.src.Len():], nil
	case errors.Is(err, io.ErrUnexpectedEOF):
		return dst, nil, errTruncated
	}
	return dst, nil, errDeflate
}

const (
	gzipFixedHeader = 10
	gzipTrailer     = 8
)

// The flags of a gzip header.
const (
	gzipHasChecksum = 1 << 1
	gzipHasExtra    = 1 << 2
	gzipHasName     = 1 << 3
	gzipHasComment  = 1 << 4
)

// gzipHeaderSize returns the size of the header with which src begins.
func gzipHeaderSize(src []byte) (int, error) {
	const magic = "\x1f\x8b\x08" // 8 is DEFLATE
	if len(src) < gzipFixedHeader || string(src[:len(magic)]) != magic {
		return 0, errGzipHeader
	}
	flags := src[3]
	size := gzipFixedHeader
	if flags&gzipHasExtra != 0 {
		if len(src) < size+2 {
			return 0, errGzipHeader
		}
		size += 2 + int(binary.LittleEndian.Uint16(src[size:]))
	}
	for _, text := range []byte{gzipHasName, gzipHasComment} {
		if flags&text == 0 {
			continue
		}
		end := bytes.IndexByte(src[min(size, len(src)):], 0)
		if end < 0 {
			return 0, errGzipHeader
		}
		size += end + 1
	}
	if flags&gzipHasChecksum != 0 {
		if len(src) < size+2 || binary.LittleEndian.Uint16(src[size:]) != uint16(crc32.ChecksumIEEE(src[:size])) {
			return 0, errGzipHeader
		}
		size += 2
	}
	if size > len(src) {
		return 0, errGzipHeader
	}
	return size, nil
}

// checkGzipTrailer compares the checksum and the size behind a member with its data.
func checkGzipTrailer(trailer, data []byte) error {
	if len(trailer) < gzipTrailer {
		return errTruncated
	}
	if binary.LittleEndian.Uint32(trailer) != crc32.ChecksumIEEE(data) ||
		binary.LittleEndian.Uint32(trailer[4:]) != uint32(len(data)) {
		return errGzipChecksum
	}
	return nil
}

// gzipWriter is a writer with its destination.
type gzipWriter struct {
	dst appender
	zw  *gzip.Writer
}

// appender is an io.Writer that appends to a slice.
type appender []byte

func (a *appender) Write(p []byte) (int, error) {
	*a = append(*a, p...)
	return len(p), nil
}

var gzipWriters [gzip.BestCompression + 1]sync.Pool

func gzipTo(dst, src []byte, level int) []byte {
	if level < gzip.BestSpeed {
		level = 6 // zlib's default, which -1 selects
	}
	level = min(level, gzip.BestCompression)
	w, _ := gzipWriters[level].Get().(*gzipWriter)
	if w == nil {
		w = new(gzipWriter)
		w.zw, _ = gzip.NewWriterLevel(nil, level) // the level is in range
	}
	w.dst = dst
	w.zw.Reset(&w.dst)
	w.zw.Write(src) // an appender never fails
	w.zw.Close()
	dst, w.dst = w.dst, nil
	gzipWriters[level].Put(w)
	return dst
}
