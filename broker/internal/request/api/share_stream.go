package api

import (
	"encoding/binary"
	"time"
	"unsafe"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// shareFetchOp is a ShareFetch, from its request until the last byte of the response is sent. Like
// a Fetch, it sends the records directly from the log.
type shareFetchOp struct {
	s          *Server
	session    *Session
	maxWait    time.Duration
	code       protocol.Code // error code of the whole response
	throttleMs int32
	lockMs     int32
	fetch      share.Fetch
	memory     recordMemory
	all        bool                  // the response lists partitions without records, too
	fresh      map[partition.ID]bool // partitions that are listed even without records
	acks       map[partition.ID]*operationResult
	order      []partition.ID // of acks
}

// addAcknowledgements stores the results of the acknowledgements.
func (o *shareFetchOp) addAcknowledgements(acks []shareAck, outcomes []operationResult) {
	if len(acks) == 0 {
		return
	}
	o.acks = make(map[partition.ID]*operationResult, len(acks))
	for i := range acks {
		o.acks[acks[i].id] = &outcomes[i]
		o.order = append(o.order, acks[i].id)
	}
}

// countRecords notes that the client gets records, and applies the quota for them. quota may be nil.
func (o *shareFetchOp) countRecords(quota Quota) {
	size := 0
	for i := range o.fetch.Parts {
		size += o.fetch.Parts[i].Records.Size
	}
	if size > 0 {
		o.session.markActive(steady.Ms(o.s.Now()))
	}
	if quota != nil {
		o.throttleMs = max(o.throttleMs, quota.Sent(size))
	}
}

// Held implements Streamed.
func (o *shareFetchOp) Held() int {
	n := 1024 + sharePartBytes*len(o.fetch.Parts)
	for i := range o.fetch.Parts {
		n += excerptBytes * min(o.fetch.Parts[i].Records.Size, 1)
	}
	return n
}

// sharePartBytes is the memory for a partition without records, with its part of the decoded request.
const sharePartBytes = int(unsafe.Sizeof(share.Part{})) + 160

// Records implements Streamed.
func (o *shareFetchOp) Records() (n int) {
	for i := range o.fetch.Parts {
		n += o.fetch.Parts[i].Records.InMemory()
	}
	return n
}

// SetThrottle implements Streamed.
func (o *shareFetchOp) SetThrottle(ms int32) { o.throttleMs = max(o.throttleMs, ms) }

// Release implements Streamed.
func (o *shareFetchOp) Release() { o.fetch.Release() }

// shareAnswer is a partition of the response.
type shareAnswer struct {
	id   partition.ID
	part *share.Part      // nil: only acknowledgements
	ack  *operationResult // nil: no acknowledgements
}

// answers returns the partitions of the response, grouped by topic.
func (o *shareFetchOp) answers() (list [][]shareAnswer) {
	topics := map[protocol.UUID]int{}
	add := func(a shareAnswer) {
		i, ok := topics[a.id.Topic]
		if !ok {
			i = len(list)
			topics[a.id.Topic] = i
			list = append(list, nil)
		}
		list[i] = append(list[i], a)
	}
	for i := range o.fetch.Parts {
		p := &o.fetch.Parts[i]
		if ack := o.acks[p.ID]; ack != nil || !p.Omit && (o.all || o.fresh[p.ID]) ||
			p.Code != protocol.None || len(p.Acquired) > 0 {
			add(shareAnswer{p.ID, p, ack})
			delete(o.acks, p.ID)
		}
	}
	for _, id := range o.order {
		if ack := o.acks[id]; ack != nil {
			add(shareAnswer{id: id, ack: ack})
		}
	}
	return list
}

// shareEncoder encodes a response without its records. cuts are the places of the records.
type shareEncoder struct {
	b    []byte
	cuts []shareCut
	size int // of the records
}

type shareCut struct {
	at   int
	part *share.Part
}

func (e *shareEncoder) i16(v int16)  { e.b = binary.BigEndian.AppendUint16(e.b, uint16(v)) }
func (e *shareEncoder) i32(v int32)  { e.b = binary.BigEndian.AppendUint32(e.b, uint32(v)) }
func (e *shareEncoder) i64(v int64)  { e.b = binary.BigEndian.AppendUint64(e.b, uint64(v)) }
func (e *shareEncoder) length(n int) { e.b = binary.AppendUvarint(e.b, uint64(n)+1) }
func (e *shareEncoder) tags()        { e.b = append(e.b, 0) }

func (e *shareEncoder) text(s *string) {
	if s == nil {
		e.b = append(e.b, 0)
		return
	}
	e.length(len(*s))
	e.b = append(e.b, *s...)
}

// Stream implements Streamed.
func (o *shareFetchOp) Stream(correlationID int32, sink Sink) error {
	e := &shareEncoder{b: make([]byte, 4, 512)}
	e.i32(correlationID)
	e.tags()
	e.i32(o.throttleMs)
	e.i16(int16(o.code))
	e.text(nil)
	e.i32(o.lockMs)
	var ends shareEndpoints
	topics := o.answers()
	e.length(len(topics))
	for _, parts := range topics {
		e.b = append(e.b, parts[0].id.Topic[:]...)
		e.length(len(parts))
		for i := range parts {
			o.encode(e, &parts[i], &ends)
		}
		e.tags()
	}
	e.length(len(ends))
	for _, n := range ends {
		e.i32(n.ID)
		e.text(&n.Host)
		e.i32(n.Port)
		e.text(text(n.Rack))
		e.tags()
	}
	e.tags()
	binary.BigEndian.PutUint32(e.b, uint32(len(e.b)-4+e.size))
	at := 0
	for _, cut := range e.cuts {
		sink.Bytes(e.b[at:cut.at])
		at = cut.at
		if err := sink.Data(&cut.part.Records); err != nil {
			return err
		}
	}
	sink.Bytes(e.b[at:])
	return nil
}

// encode encodes one partition.
func (o *shareFetchOp) encode(e *shareEncoder, answer *shareAnswer, ends *shareEndpoints) {
	part := answer.part
	if part == nil {
		part = &share.Part{}
	}
	e.i32(answer.id.Partition)
	e.i16(int16(part.Code))
	e.text(nil)
	ackCode := int16(0)
	ackMessage := (*string)(nil)
	if answer.ack != nil {
		ackCode, ackMessage = refusalOf(answer.ack)
	}
	e.i16(ackCode)
	e.text(ackMessage)
	code := part.Code
	if code == protocol.None {
		code = protocol.Code(ackCode)
	}
	leader, epoch := ends.leader(o.s, o.session.ListenerName, answer.id, code)
	e.i32(leader)
	e.i32(epoch)
	e.tags()
	e.length(part.Records.Size)
	if part.Records.Size > 0 {
		e.cuts = append(e.cuts, shareCut{len(e.b), part})
		e.size += part.Records.Size
	}
	e.length(len(part.Acquired))
	for _, t := range part.Acquired {
		e.i64(t.First)
		e.i64(t.Last)
		e.i16(t.Count)
		e.tags()
	}
	e.tags()
}
