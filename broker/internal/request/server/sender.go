package server

import (
	"io"
	"net"
	"syscall"

	"weir/internal/net/socket"
	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/internal/sys/syserr"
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
	// isPartial is set while the kernel may hold back bytes for the rest of the response, which must
	// then go through sendVec.
	isPartial bool
	cork      cork

	shortWriter socket.Writer // for most responses

	// Records that cannot go from their file to the socket pass through buf. It is held until the
	// end of the response.
	records *budget.Pool // may be nil
	buf     *buffer.Buffer
	lease   budget.Lease
	filled  int // the bytes of buf that are in vec
}

const (
	// The sizes of sender.buf. The smallest counts as part of the connection.
	minStreamBytes = 16 << 10
	maxStreamBytes = 128 << 10
	// minSendfile is the size from which sendfile costs less than a copy.
	minSendfile = 8000
	// corkBelow is the largest TCP segment. Shorter pieces of a file are worth gathering.
	corkBelow = 64 << 10
)

// cork is the state of TCP_CORK, without which each sendfile ends a TCP segment. It is never set while
// the sender waits for the socket, or after the end of a response.
type cork struct{ isWanted, isSet bool }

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
	wasPartial := s.isPartial
	if s.isPartial = more; !more {
		defer s.endResponse()
	}
	if len(s.vec) == 0 {
		return nil
	}
	vec := s.vec
	defer func() {
		clear(s.vec)
		s.vec, s.filled = s.vec[:0], 0
	}()
	if s.raw != nil {
		if size := sizeOf(vec); size <= joinBytes && !more && !wasPartial {
			return s.writeJoined(vec, size)
		}
		return sendVec(s.raw, vec, more, &s.progress, &s.cork)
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

// Data implements api.Sink. The next flush writes what it has not sent.
func (s *sender) Data(d *record.Data) error {
	for _, p := range d.Pieces {
		if p.Bytes != nil {
			s.Bytes(p.Bytes)
			continue
		}
		for p.N > 0 {
			n, err := s.sendSome(d, p)
			if err != nil {
				s.vec = nil
				s.endResponse()
				return err
			}
			p.Pos += int64(n)
			p.N -= n
		}
	}
	return nil
}

// sendSome sends or adds the first bytes of a piece that is in a file.
func (s *sender) sendSome(d *record.Data, p record.Piece) (int, error) {
	if s.raw == nil {
		return s.copySome(d, p)
	}
	if p.Source != nil {
		pos, n, err := p.Source.Locate(p.Pos)
		if err != nil {
			return 0, err
		}
		if n = min(n, p.N); n < minSendfile {
			return s.copySome(d, p)
		}
		s.cork.isWanted = s.cork.isWanted || n < min(p.N, corkBelow)
		p.Pos, p.N = pos, n
	}
	if err := s.flush(true); err != nil {
		return 0, err
	}
	err := sendFile(s.raw, &p, &s.progress, &s.cork)
	if syserr.IsDevice(err) { // sockets do not return EIO: the file failed
		err = d.Fail(err)
	}
	return p.N, err
}

// copySome adds the first bytes of a piece through the buffer.
func (s *sender) copySome(d *record.Data, p record.Piece) (n int, err error) {
	if s.buf == nil {
		n, s.lease = s.records.ReserveBuffer(minStreamBytes, maxStreamBytes)
		s.buf = buffer.Get(n)
	}
	if len(s.buf.B)-s.filled < min(p.N, len(s.buf.B)/8) {
		if err := s.flush(true); err != nil {
			return 0, err
		}
	}
	b := s.buf.B[s.filled:]
	if p.Source != nil {
		// The file has a few more bytes than the piece: the prefixes of its entries.
		n, err = p.Source.Fill(b[:min(len(b), p.N+p.N/32)], p.Pos)
	} else if n, err = vfs.ReadAt(p.FD, b[:min(len(b), p.N)], p.Pos); err != nil {
		err = d.Fail(err)
	} else if n == 0 {
		err = io.ErrUnexpectedEOF
	}
	n = min(n, p.N)
	s.Bytes(b[:n])
	s.filled += n
	return n, err
}

// endResponse sends what the cork holds back, and releases the buffer.
func (s *sender) endResponse() {
	if s.cork.isSet {
		_ = s.raw.Control(sendHeldBack) // fails only if the connection is closed
	}
	s.cork = cork{}
	s.buf.Release()
	s.buf, s.filled = nil, 0
	s.lease.Release()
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
