package protocol

import "encoding/binary"

// FetchEncoder encodes a Fetch response of version 0 to 18, including the frame size and the
// response header, but without the record data. The caller sends the envelope and the records in
// turn, the latter directly from the log.
//
// Call Start, then Topic for each topic followed by Partition for each of its partitions, and then
// Finish. The zero value is ready to use, and Start reuses the buffers. A FetchEncoder is not safe
// for concurrent use.
type FetchEncoder struct {
	buf        []byte
	cuts       []FetchCut
	partitions int // number of calls of Partition
	records    int // size of all records in bytes
	version    int16
	flexible   bool
	inTopic    bool
}

// FetchCut is a position in the envelope at which the records of a partition must be inserted.
type FetchCut struct {
	At        int // number of bytes of the envelope before the records
	Partition int // number of the call of Partition, from 0
	Bytes     int // size of the records, never 0
}

// FetchPartition is a partition in a Fetch response.
type FetchPartition struct {
	Index         int32
	Code          Code
	HighWatermark int64
	LastStable    int64
	LogStart      int64
	// DivergingEpoch and DivergingEnd tell where the follower's log diverges from the leader's
	// (KIP-595). Both are -1 if it does not.
	DivergingEpoch int32
	DivergingEnd   int64
	// LeaderID and LeaderEpoch name the current leader if the client asked another broker
	// (KIP-951). Both are -1 otherwise.
	LeaderID    int32
	LeaderEpoch int32
	// Nil is encoded as null, for consumers that do not use read_committed.
	Aborted          []AbortedTransaction
	PreferredReplica int32 // -1 if there is none (KIP-392)
	RecordBytes      int   // size of the records; 0 is encoded as an empty set, never as null
	// CompactedByAll tells a follower up to which offset all replicas have compacted the log.
	CompactedByAll int64
}

// AbortedTransaction is a transaction whose records a read_committed consumer skips.
type AbortedTransaction struct {
	ProducerID  int64
	FirstOffset int64
}

// NodeEndpoint is the address of a broker that a leader hint refers to (KIP-951).
type NodeEndpoint struct {
	ID   int32
	Host string
	Port int32
	Rack string // empty is encoded as null
}

// Start begins the response to a request of a version. code and sessionID belong to the fetch
// session (KIP-227), and topics is the number of topics that follow.
func (e *FetchEncoder) Start(
	version int16, correlationID, throttleMs int32, code Code, sessionID int32, topics int,
) {
	e.version = version
	e.flexible = version >= 12
	e.inTopic = false
	e.cuts = e.cuts[:0]
	e.partitions = 0
	e.records = 0
	b := append(e.buf[:0], 0, 0, 0, 0) // the frame size
	b = append32(b, correlationID)
	if e.flexible {
		b = append(b, 0)
	}
	if version >= 1 {
		b = append32(b, throttleMs)
	}
	if version >= 7 {
		b = append16(b, int16(code))
		b = append32(b, sessionID)
	}
	e.buf = appendCount(b, topics, e.flexible)
}

// Topic begins a topic with a number of partitions. Versions up to 12 encode its name, later ones
// its id.
func (e *FetchEncoder) Topic(name string, id UUID, partitions int) {
	e.endTopic()
	e.inTopic = true
	if e.version >= 13 {
		e.buf = append(e.buf, id[:]...)
	} else {
		e.buf = appendString(e.buf, name, e.flexible)
	}
	e.buf = appendCount(e.buf, partitions, e.flexible)
}

func (e *FetchEncoder) endTopic() {
	if e.inTopic && e.flexible {
		e.buf = append(e.buf, 0)
	}
}

// Partition adds a partition to the current topic. It does not keep references to p.
func (e *FetchEncoder) Partition(p *FetchPartition) {
	b := append32(e.buf, p.Index)
	b = append16(b, int16(p.Code))
	b = append64(b, p.HighWatermark)
	if e.version >= 4 {
		b = e.appendTransactions(b, p)
	}
	if e.version >= 11 {
		b = append32(b, p.PreferredReplica)
	}
	b = appendCount(b, p.RecordBytes, e.flexible)
	if p.RecordBytes > 0 {
		e.cuts = append(e.cuts, FetchCut{At: len(b), Partition: e.partitions, Bytes: p.RecordBytes})
		e.records += p.RecordBytes
	}
	e.partitions++
	if e.flexible {
		b = p.appendTags(b)
	}
	e.buf = b
}

// appendTransactions appends what a read_committed consumer needs.
func (e *FetchEncoder) appendTransactions(b []byte, p *FetchPartition) []byte {
	b = append64(b, p.LastStable)
	if e.version >= 5 {
		b = append64(b, p.LogStart)
	}
	if p.Aborted == nil {
		b = appendCount(b, -1, e.flexible)
	} else {
		b = appendCount(b, len(p.Aborted), e.flexible)
	}
	for _, a := range p.Aborted {
		b = append64(b, a.ProducerID)
		b = append64(b, a.FirstOffset)
		if e.flexible {
			b = append(b, 0)
		}
	}
	return b
}

// appendTags appends the tagged fields of a partition, except those with default values.
func (p *FetchPartition) appendTags(b []byte) []byte {
	at := len(b)
	b = append(b, 0)
	if p.DivergingEpoch != -1 || p.DivergingEnd != -1 {
		b[at]++
		b = append(b, 0, 4+8+1)
		b = append32(b, p.DivergingEpoch)
		b = append64(b, p.DivergingEnd)
		b = append(b, 0)
	}
	if p.LeaderID != -1 || p.LeaderEpoch != -1 {
		b[at]++
		b = append(b, 1)
		b = appendLeader(b, p.LeaderID, p.LeaderEpoch)
	}
	if p.CompactedByAll > 0 {
		b[at]++
		b = append(binary.AppendUvarint(b, CompactedTag), 8)
		b = append64(b, p.CompactedByAll)
	}
	return b
}

// appendLeader appends the struct CurrentLeader with its size.
func appendLeader(b []byte, id, epoch int32) []byte {
	b = append(b, 4+4+1)
	b = append32(b, id)
	b = append32(b, epoch)
	return append(b, 0)
}

// Finish ends the response and returns its total size in bytes, including the frame size and the
// records. endpoints are the brokers that leader hints refer to; versions before 16 omit them.
func (e *FetchEncoder) Finish(endpoints []NodeEndpoint) int {
	e.endTopic()
	if e.flexible {
		if len(endpoints) > 0 && e.version >= 16 {
			e.buf = appendEndpoints(append(e.buf, 1), endpoints)
		} else {
			e.buf = append(e.buf, 0)
		}
	}
	return e.setSize()
}

func (e *FetchEncoder) setSize() int {
	size := len(e.buf) + e.records
	binary.BigEndian.PutUint32(e.buf, uint32(size-4))
	return size
}

// Envelope returns everything except the records. Call it after Finish. The result is valid until
// the next Start.
func (e *FetchEncoder) Envelope() []byte { return e.buf }

// Cuts returns the positions of the records in the envelope, in order. The result is valid until
// the next Start.
func (e *FetchEncoder) Cuts() []FetchCut { return e.cuts }
