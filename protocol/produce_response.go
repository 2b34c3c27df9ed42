package protocol

import "encoding/binary"

// ProduceEncoder encodes a Produce response of version 0 to 13, including the frame size and the
// response header.
//
// Call Start, then Topic for each topic followed by Partition for each of its partitions, and then
// Finish. The zero value is ready to use, and Start reuses the buffer. A ProduceEncoder is not safe
// for concurrent use.
type ProduceEncoder struct {
	buf      []byte
	version  int16
	flexible bool
	inTopic  bool
	throttle int // position of the throttle time
}

// ProducePartition is a partition in a Produce response.
type ProducePartition struct {
	Index           int32
	Code            Code
	BaseOffset      int64 // -1 for an error
	LogAppendTimeMs int64 // -1 for topics with CreateTime
	LogStart        int64
	RecordErrors    []RecordError
	Message         string // empty is encoded as null
	// LeaderID and LeaderEpoch name the current leader if the client asked another broker
	// (KIP-951). Both are -1 otherwise.
	LeaderID    int32
	LeaderEpoch int32
}

// RecordError tells why a record was refused (KIP-467). Index is its position in the batch.
type RecordError struct {
	Index   int32
	Message string // empty is encoded as null
}

// Start begins the response to a request of a version. topics is the number of topics that follow.
func (e *ProduceEncoder) Start(version int16, correlationID int32, topics int) {
	e.version = version
	e.flexible = version >= 9
	e.inTopic = false
	b := append(e.buf[:0], 0, 0, 0, 0) // the frame size
	b = append32(b, correlationID)
	if e.flexible {
		b = append(b, 0)
	}
	e.buf = appendCount(b, topics, e.flexible)
}

// Topic begins a topic with a number of partitions. Versions up to 12 encode its name, later ones
// its id.
func (e *ProduceEncoder) Topic(name string, id UUID, partitions int) {
	e.endTopic()
	e.inTopic = true
	if e.version >= 13 {
		e.buf = append(e.buf, id[:]...)
	} else {
		e.buf = appendString(e.buf, name, e.flexible)
	}
	e.buf = appendCount(e.buf, partitions, e.flexible)
}

func (e *ProduceEncoder) endTopic() {
	if e.inTopic && e.flexible {
		e.buf = append(e.buf, 0)
	}
}

// Partition adds a partition to the current topic and returns its position, for Fail. It does not
// keep references to p. Versions before 10 omit the leader.
func (e *ProduceEncoder) Partition(p *ProducePartition) (place int) {
	place = len(e.buf)
	b := append32(e.buf, p.Index)
	b = append16(b, int16(p.Code))
	b = append64(b, p.BaseOffset)
	if e.version >= 2 {
		b = append64(b, p.LogAppendTimeMs)
	}
	if e.version >= 5 {
		b = append64(b, p.LogStart)
	}
	if e.version >= 8 {
		b = appendCount(b, len(p.RecordErrors), e.flexible)
		for i := range p.RecordErrors {
			b = append32(b, p.RecordErrors[i].Index)
			b = appendNullable(b, shorten(p.RecordErrors[i].Message), e.flexible)
			if e.flexible {
				b = append(b, 0)
			}
		}
		b = appendNullable(b, shorten(p.Message), e.flexible)
	}
	if e.flexible {
		if e.version >= 10 && (p.LeaderID != -1 || p.LeaderEpoch != -1) {
			b = append(b, 1, 0)
			b = appendLeader(b, p.LeaderID, p.LeaderEpoch)
		} else {
			b = append(b, 0)
		}
	}
	e.buf = b
	return place
}

// Fail turns the successful result of a partition into an error. It may be called after Finish, so
// that the response can be encoded before the records are acknowledged.
func (e *ProduceEncoder) Fail(place int, code Code) {
	// In place, as the new fields have the same size.
	b := append16(e.buf[:place+4], int16(code))
	b = append64(b, -1)
	if e.version >= 2 {
		b = append64(b, -1)
	}
	if e.version >= 5 {
		append64(b, -1)
	}
}

// Finish ends the response and returns the whole frame, which is valid until the next Start.
// endpoints are the brokers that leader hints refer to; versions before 10 omit them.
func (e *ProduceEncoder) Finish(throttleMs int32, endpoints []NodeEndpoint) []byte {
	e.endTopic()
	e.throttle = len(e.buf)
	b := e.buf
	if e.version >= 1 {
		b = append32(b, throttleMs)
	}
	if e.flexible {
		if len(endpoints) > 0 && e.version >= 10 {
			b = appendEndpoints(append(b, 1), endpoints)
		} else {
			b = append(b, 0)
		}
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	e.buf = b
	return b
}

// Throttle changes the throttle time after Finish.
func (e *ProduceEncoder) Throttle(ms int32) {
	if e.version < 1 {
		return
	}
	binary.BigEndian.PutUint32(e.buf[e.throttle:], uint32(ms))
}
