package server

import (
	"io"
	"net"
	"syscall"

	"weir/internal/buffer"
	"weir/internal/socket"
	"weir/internal/syserr"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// sender writes responses to a connection. If the transport has a descriptor, it sends bytes
// directly from memory and from segment files to the socket (writev, sendfile). Otherwise it uses
// net.Conn. Only one goroutine at a time uses a sender. It implements api.Sink.
type sender struct {
	conn      net.Conn
	raw       syscall.RawConn // nil: the transport has no descriptor, as with TLS
	tlsSocket *tlsSocket      // the socket under conn, nil without TLS
	vec       [][]byte        // the bytes that the next flush writes
	progress  progress

	shortWriter socket.Writer // for most responses
}

// pieceBytes is how much is written at a time from memory. It is small enough to see that a slow
// client makes progress.
const pieceBytes = 64 << 10

// write writes b.
func (s *sender) write(b []byte) error {
	if s.raw != nil && len(b) <= socket.Short {
		return s.shortWriter.Write(s.raw, b, &s.progress.passedBytes)
	}
	for len(b) > 0 {
		n, err := s.conn.Write(b[:min(len(b), pieceBytes)])
		s.progress.passedBytes.Add(int64(n))
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// Bytes implements api.Sink. The next flush writes b.
func (s *sender) Bytes(b []byte) {
	if len(b) > 0 {
		s.vec = append(s.vec, b)
	}
}

// flush writes the bytes that were added. more is set if other bytes of the same response follow at
// once.
func (s *sender) flush(more bool) error {
	if len(s.vec) == 0 {
		return nil
	}
	vec := s.vec
	defer func() {
		clear(s.vec)
		s.vec = s.vec[:0]
	}()
	if s.raw != nil {
		if size := sizeOf(vec); size <= joinBytes && !more {
			return s.writeJoined(vec, size)
		}
		return sendVec(s.raw, vec, more, &s.progress)
	}
	for _, b := range vec {
		if err := s.write(b); err != nil {
			return err
		}
	}
	return nil
}

// joinBytes is the size up to which the parts of a response are copied into one buffer. For so few
// bytes, a plain write costs less than a vectored one.
const joinBytes = 4 << 10

// writeJoined writes vec, which has size bytes, with a single write.
func (s *sender) writeJoined(vec [][]byte, size int) error {
	if len(vec) == 1 {
		return s.write(vec[0])
	}
	b := buffer.Get(size)
	defer b.Release()
	all := b.B[:0]
	for _, part := range vec {
		all = append(all, part...)
	}
	return s.write(all)
}

func sizeOf(vec [][]byte) (n int) {
	for _, b := range vec {
		n += len(b)
	}
	return n
}

// Data implements api.Sink: it adds the pieces of d that are in memory, and sends those that are in
// files.
func (s *sender) Data(d *record.Data) error {
	for i := range d.Pieces {
		p := &d.Pieces[i]
		if p.Bytes != nil {
			s.Bytes(p.Bytes)
			continue
		}
		if s.raw == nil {
			if err := s.copyPiece(d, p); err != nil {
				return err
			}
			continue
		}
		if err := s.flush(true); err != nil {
			return err
		}
		if err := sendFile(s.raw, p, &s.progress); syserr.IsDevice(err) {
			// sockets do not return EIO: the file failed
			return d.Fail(err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// copyPiece reads a piece of a file and writes it, for transports without sendfile.
func (s *sender) copyPiece(data *record.Data, piece *record.Piece) error {
	if err := s.flush(true); err != nil {
		return err
	}
	b := buffer.Get(256 << 10)
	defer b.Release()
	for done := 0; done < piece.N; {
		n, err := vfs.ReadAt(piece.FD, b.B[:min(len(b.B), piece.N-done)], piece.Pos+int64(done))
		if err == nil && n == 0 {
			return io.ErrUnexpectedEOF
		}
		if err != nil {
			return data.Fail(err)
		}
		if err := s.write(b.B[:n]); err != nil {
			return err
		}
		done += n
	}
	return nil
}

// descriptorOf gives access to the descriptor that writev, sendfile and waiting for readability
// need. It is nil for transports that are not plain sockets.
func descriptorOf(nc net.Conn) syscall.RawConn {
	if !hasDescriptors {
		return nil
	}
	switch nc := nc.(type) {
	case *net.TCPConn:
		if raw, err := nc.SyscallConn(); err == nil {
			return raw
		}
	case *net.UnixConn:
		if raw, err := nc.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}
