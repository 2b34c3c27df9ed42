package wal

import (
	"errors"
	"io"

	"weir/protocol/record"
	"weir/wal/vfs"
)

// ReadData returns the bytes of d, which must not have been released. Bytes that are in a file are
// read into buf, which grows as needed.
func ReadData(d *record.Data, buf *[]byte) ([]byte, error) {
	if len(d.Pieces) == 1 && d.Pieces[0].Bytes != nil {
		return d.Pieces[0].Bytes, nil
	}
	if cap(*buf) < d.Size {
		*buf = make([]byte, 0, d.Size)
	}
	out := (*buf)[:0]
	for _, p := range d.Pieces {
		if p.Bytes != nil {
			out = append(out, p.Bytes...)
			continue
		}
		out = out[:len(out)+p.N]
		if b := out[len(out)-p.N:]; p.Source != nil {
			if err := record.ReadFull(p.Source, b, p.Pos); err != nil {
				return nil, err
			}
		} else if err := readDescriptor(p.FD, b, p.Pos); errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, err
		} else if err != nil {
			return nil, d.Fail(err)
		}
	}
	return out, nil
}

// readDescriptor fills b from a file. The error is io.ErrUnexpectedEOF if that is too short.
func readDescriptor(fd int, b []byte, pos int64) error {
	for len(b) > 0 {
		n, err := vfs.ReadAt(fd, b, pos)
		if err != nil {
			return err
		}
		if n <= 0 {
			return io.ErrUnexpectedEOF
		}
		b, pos = b[n:], pos+int64(n)
	}
	return nil
}
