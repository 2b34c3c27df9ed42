package protocol

import "fmt"

// ProduceStart is the start of a Produce request, which can be decoded before the records have
// arrived. Its byte slices refer to the body.
type ProduceStart struct {
	TransactionalID []byte // from version 3 on; nil means null
	Acks            int16  // there is no response if acks is 0, which a proxy must know
	TimeoutMillis   int32
	Topics          int    // number of topics
	Topic           []byte // name of the first topic
	TopicID         [16]byte
}

// ReadProduceStart decodes the start of a body and returns its size in bytes. Errors wrap
// ErrMalformed; they can mean that the body is too short.
func ReadProduceStart(version int16, body []byte) (s ProduceStart, n int, err error) {
	r := reader{b: body}
	flexible := Flexible(0, version)
	if version >= 3 {
		s.TransactionalID = r.readText(flexible)
	}
	s.Acks = r.int16()
	s.TimeoutMillis = r.int32()
	if flexible {
		s.Topics = int(r.uvarint()) - 1
	} else {
		s.Topics = int(r.int32())
	}
	switch s.Topics = max(s.Topics, 0); {
	case s.Topics == 0:
	case version >= 13:
		if len(r.b) < 16 {
			r.fail()
			break
		}
		s.TopicID = [16]byte(r.b)
		r.skip(16)
	default:
		s.Topic = r.readText(flexible)
	}
	if r.bad {
		return s, 0, fmt.Errorf("%w: the Produce request ends before its first topic", ErrMalformed)
	}
	return s, len(body) - len(r.b), nil
}

// AppendTo appends the encoding of s, whose strings must not exceed MaxString.
func (s *ProduceStart) AppendTo(dst []byte, version int16) []byte {
	flexible := Flexible(0, version)
	if version >= 3 {
		dst = appendText(dst, s.TransactionalID, flexible)
	}
	dst = append32(append16(dst, s.Acks), s.TimeoutMillis)
	dst = appendCount(dst, s.Topics, flexible)
	switch {
	case s.Topics == 0:
		return dst
	case version >= 13:
		return append(dst, s.TopicID[:]...)
	}
	return appendText(dst, s.Topic, flexible)
}

// readText reads a string; the result is nil for null.
func (r *reader) readText(flexible bool) []byte {
	var n int
	if flexible {
		n = int(r.uvarint()) - 1
	} else {
		n = int(r.int16())
	}
	if n < 0 || r.bad {
		return nil
	}
	b := r.b
	r.skip(uint64(n))
	if r.bad {
		return nil
	}
	return b[:n:n]
}

func appendText(dst, s []byte, flexible bool) []byte {
	switch {
	case s != nil:
		return appendString(dst, string(s), flexible)
	case flexible:
		return append(dst, 0)
	}
	return append16(dst, -1)
}
