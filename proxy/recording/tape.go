package recording

import (
	"bytes"
	"encoding/binary"
	"net"
	"sync"

	"weir/internal/sys/buffer"
	"weir/proxy/internal/apis"
)

// headBytes is how much is kept of a frame that is left out. Of a request that is the API key, the
// version and the correlation id.
const headBytes = 8

const saslHandshake = 17 // an API key

// tapedConn is a client connection whose frames are recorded.
type tapedConn struct {
	net.Conn
	recorder            *Recorder
	number              uint32
	requests, responses frameSplitter

	mu        sync.Mutex
	secretIDs []int32 // correlation ids of requests whose responses contain credentials
	ended     bool    // nothing more is recorded
	once      sync.Once
}

// Tape returns a connection that records what is read from nc (requests) and written to it
// (responses). One goroutine may read while another writes. Call Close after both have finished.
// about holds the fields for the Opened record.
func (r *Recorder) Tape(nc net.Conn, about Record) net.Conn {
	t := &tapedConn{Conn: nc, recorder: r, number: r.conns.Add(1)}
	t.requests = frameSplitter{conn: t, kind: Request}
	t.responses = frameSplitter{conn: t, kind: Answer}
	about.Kind = Opened
	about.Conn = t.number
	r.enqueue(queuedRecord{Record: about})
	return t
}

func (t *tapedConn) Read(b []byte) (int, error) {
	n, err := t.Conn.Read(b)
	t.requests.splitFrames(b[:n])
	return n, err
}

// Write records a response before sending it, so that it precedes the client's next request in the
// recording.
func (t *tapedConn) Write(b []byte) (int, error) {
	t.responses.splitFrames(b)
	return t.Conn.Write(b)
}

// Close also ends the recording of the connection. No goroutine may read or write any more.
func (t *tapedConn) Close() error {
	t.endRecording()
	for _, s := range []*frameSplitter{&t.requests, &t.responses} {
		s.buffer.release(t.recorder)
		s.buffer = nil
		s.ended = true
	}
	return t.Conn.Close()
}

// endRecording stops recording the connection.
func (t *tapedConn) endRecording() {
	t.once.Do(func() {
		t.mu.Lock()
		t.ended = true
		t.mu.Unlock()
		t.recorder.enqueue(queuedRecord{Record: Record{Kind: Closed, Conn: t.number}})
	})
}

// classifyFrame reports whether a frame contains credentials, and whether the recording of the
// connection has ended. For a request it remembers that the response contains credentials too.
func (t *tapedConn) classifyFrame(kind Kind, head []byte) (secret, ended bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if kind == Answer {
		id := int32(binary.BigEndian.Uint32(head))
		for i, s := range t.secretIDs {
			if s == id {
				t.secretIDs = append(t.secretIDs[:i], t.secretIDs[i+1:]...)
				return true, t.ended
			}
		}
		return false, t.ended
	}
	if len(head) == headBytes && apis.Lookup(int16(binary.BigEndian.Uint16(head))).Secret {
		t.secretIDs = append(t.secretIDs, int32(binary.BigEndian.Uint32(head[4:])))
		return true, t.ended
	}
	return false, t.ended
}

// frameSplitter splits one direction of a connection into frames.
type frameSplitter struct {
	conn    *tapedConn
	kind    Kind
	head    [4 + headBytes]byte // the length and the first bytes of the current frame
	headLen int                 // number of bytes in head
	size    int
	arrived int // number of bytes of the frame so far
	part    Part
	buffer  *countedBuffer // nil if the frame is not kept
	ended   bool
}

// countedBuffer is a pooled buffer that counts against the recorder's limit.
type countedBuffer struct{ pooled *buffer.Buffer }

// release releases the buffer. b may be nil.
func (b *countedBuffer) release(r *Recorder) {
	if b != nil {
		r.release(len(b.pooled.B))
		b.pooled.Release()
	}
}

// splitFrames processes bytes as they arrive.
func (s *frameSplitter) splitFrames(b []byte) {
	for len(b) > 0 && !s.ended {
		if missing := s.missingHead(); missing > 0 {
			n := copy(s.head[s.headLen:s.headLen+missing], b)
			s.headLen += n
			b = b[n:]
			s.parseHead()
			continue
		}
		n := min(len(b), s.size-s.arrived)
		s.keepBytes(b[:n])
		s.arrived += n
		b = b[n:]
		if s.arrived == s.size {
			s.finishFrame()
		}
	}
}

// missingHead returns how many bytes are missing in head: first of the length, then of the frame.
func (s *frameSplitter) missingHead() int {
	if s.headLen < 4 {
		return 4 - s.headLen
	}
	return 4 + min(s.size, headBytes) - s.headLen
}

// parseHead is called when bytes were added to head.
func (s *frameSplitter) parseHead() {
	if s.headLen == 4 {
		s.size = int(int32(binary.BigEndian.Uint32(s.head[:])))
		s.ended = s.size < 4 // not a valid frame, so the proxy closes the connection
	} else if s.missingHead() == 0 {
		s.beginFrame()
	}
}

// beginFrame is called when the first bytes of a frame have arrived, which tell whether it contains
// credentials.
func (s *frameSplitter) beginFrame() {
	head := s.head[4:s.headLen]
	secret, ended := s.conn.classifyFrame(s.kind, head)
	if ended {
		s.ended = true
		return
	}
	s.part = Whole
	if secret {
		s.part = Secret
	}
	s.arrived = 0
	s.keepBytes(head)
	s.arrived = len(head)
	if s.arrived == s.size {
		s.finishFrame()
	}
}

// keepBytes appends bytes to the frame, unless a part of it is left out. The buffer grows with the
// data that has arrived, not with the claimed size.
func (s *frameSplitter) keepBytes(b []byte) {
	if s.part != Whole {
		return
	}
	if s.buffer == nil || s.arrived+len(b) > len(s.buffer.pooled.B) {
		larger := &countedBuffer{buffer.Get(min(s.size, max(2*s.arrived, s.arrived+len(b))))}
		if !s.conn.recorder.reserve(len(larger.pooled.B)) {
			larger.pooled.Release()
			s.buffer.release(s.conn.recorder)
			s.buffer = nil
			s.part = NoRoom
			return
		}
		if s.buffer != nil {
			copy(larger.pooled.B, s.buffer.pooled.B[:s.arrived])
			s.buffer.release(s.conn.recorder)
		}
		s.buffer = larger
	}
	copy(s.buffer.pooled.B[s.arrived:], b)
}

// finishFrame adds the completed frame to the recording.
func (s *frameSplitter) finishFrame() {
	r := Record{Kind: s.kind, Conn: s.conn.number, Part: s.part, Size: s.size}
	if s.part == Whole {
		r.Frame = s.buffer.pooled.B[:s.size]
	} else {
		r.Frame = bytes.Clone(s.head[4:s.headLen])
	}
	// After SaslHandshake v0 the client sends tokens without headers, which cannot be
	// recognized.
	const handshakeV0 = saslHandshake << 16 // the API key and the version
	tokensFollow := s.kind == Request && s.headLen == len(s.head) &&
		binary.BigEndian.Uint32(s.head[4:]) == handshakeV0
	s.conn.recorder.enqueue(queuedRecord{r, s.buffer})
	s.buffer = nil
	s.headLen = 0
	s.size = 0
	s.arrived = 0
	if tokensFollow {
		s.conn.endRecording()
	}
}
