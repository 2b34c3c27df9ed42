package shadow

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/proxy/filter"
)

// clientID is the client id of the requests to the second cluster. The filter does not copy what
// such a client produces, because two proxies could otherwise copy records in a circle.
const clientID = "weir-shadow"

// produced has copies of the records in a Produce request until the first cluster has answered it.
type produced struct {
	copier *copier
	ctx    context.Context // ends with the connection of the client
	memory *memory         // nil if the buffer has no room for the records
	parts  []part
	// With acks=0 there is no response.
	isSilent bool

	// If the copy is made while the request is forwarded, the request and its response can end in
	// any order.
	topic   string // in the first cluster
	place   place  // in the second cluster, without the partition
	version int16
	mu      sync.Mutex
	isWhole bool // the memory has all records
	// The partitions of the first cluster that have accepted their records; nil without a response.
	accepted map[place]bool

	isFinished bool // the copier's lock guards it
}

// part has the records for one partition.
type part struct {
	topic   string // in the first cluster
	place   place  // in the second cluster
	records []byte // of the request, and valid only until it is forwarded

	batches []*batch // copies of the records; none if the buffer had no room
	count   int64    // the number of records
	// The open transaction of this producer has the records.
	isTransactional bool
	producerID      int64
}

// seesStart decides what the filter needs of a Produce request with one topic: nothing, a copy that
// is made on the way, or the whole request.
func (f *Filter) seesStart(x *filter.Exchange, s *protocol.ProduceStart) bool {
	if s.Topics == 0 || x.ClientID == clientID {
		return true
	}
	name := f.topicName(string(s.Topic), s.TopicID)
	switch {
	case name == "":
		return false // the whole request has other ways to find the name
	case !f.copies(name):
		return true
	case x.Version < 3:
		return false // the records can be a message set
	case s.TransactionalID != nil:
		// A copy on the way could be complete only after the producer has ended the transaction,
		// and would be lost.
		return false
	}
	p := &produced{
		copier: f.copier, ctx: x.Context, isSilent: s.Acks == 0, version: x.Version,
		topic: name, place: place{topic: f.nameThere(name)},
	}
	if !f.copier.reserve(p, x.Bytes) {
		return false // keepRecords counts the dropped records, for which it needs the whole request
	}
	x.Set(p)
	x.CopyRequest(p)
	return true
}

// topicName returns the name of a topic in a message that has either its name or its id. The result
// is "" if the id is unknown.
func (f *Filter) topicName(name string, id [16]byte) string {
	if name == "" && id != [16]byte{} {
		return f.ids.Name(id)
	}
	return name
}

// keepRecords copies the records of a whole request into the buffer.
func (f *Filter) keepRecords(exchange *filter.Exchange, request *kmsg.ProduceRequest) (kmsg.Response, error) {
	if exchange.ClientID == clientID {
		exchange.SkipResponse()
		return nil, nil
	}
	if unused, ok := exchange.Get().(*produced); ok { // another filter needs the whole request
		f.copier.finishRequest(unused)
	}
	if err := f.resolveTopics(exchange, request); err != nil {
		return nil, err
	}
	kept := &produced{copier: f.copier, ctx: exchange.Context, isSilent: request.Acks == 0, isWhole: true}
	size := 0
	for i := range request.Topics {
		topic := &request.Topics[i]
		name := f.topicName(topic.Topic, topic.TopicID)
		if !f.copies(name) {
			continue
		}
		there := f.nameThere(name)
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			if len(p.Records) > 0 {
				kept.parts = append(kept.parts, part{
					topic: name, place: place{there, p.Partition}, records: p.Records,
				})
				size += len(p.Records)
			}
		}
	}
	exchange.Set(kept)
	if len(kept.parts) == 0 {
		exchange.SkipResponse()
		return nil, nil
	}
	f.copier.reserve(kept, size)
	room := kept.Memory(size)
	for i := range kept.parts {
		p := &kept.parts[i]
		if kept.memory != nil {
			n := copy(room, p.records)
			p.records = room[:n:n]
			room = room[n:]
		}
		p.splitRecords(request.Version, kept.memory)
	}
	return nil, nil
}

// Memory implements filter.Recipient.
func (p *produced) Memory(size int) []byte {
	if p.memory == nil {
		return nil
	}
	p.memory.buffer = buffer.Get(size)
	return p.memory.buffer.B[:size]
}

// Receive implements filter.Recipient.
func (p *produced) Receive() {
	frame := p.memory.buffer.B[:p.memory.size-requestOverhead]
	_, body, err := protocol.ParseHeader(frame)
	q := kmsg.NewPtrProduceRequest()
	q.Version = p.version
	if err == nil {
		err = protocol.Decode(q, body, nil)
	}
	if err == nil && len(q.Topics) == 1 {
		for i := range q.Topics[0].Partitions {
			from := &q.Topics[0].Partitions[i]
			one := part{topic: p.topic, place: place{p.place.topic, from.Partition}, records: from.Records}
			one.splitRecords(p.version, p.memory)
			p.parts = append(p.parts, one)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isWhole = true
	if p.accepted != nil {
		p.copier.finishRequest(p)
	}
}

// resolveTopics learns the names of the topics in a request with ids.
func (f *Filter) resolveTopics(x *filter.Exchange, q *kmsg.ProduceRequest) error {
	for i := range q.Topics {
		if f.topicName(q.Topics[i].Topic, q.Topics[i].TopicID) == "" {
			return f.ids.Resolve(x, q)
		}
	}
	return nil
}

// copyAcknowledged hands the acknowledged records to the copier.
func (f *Filter) copyAcknowledged(exchange *filter.Exchange, response *kmsg.ProduceResponse) error {
	p, _ := exchange.Get().(*produced)
	if p == nil {
		return nil
	}
	accepted := map[place]bool{}
	for i := range response.Topics {
		t := &response.Topics[i]
		name := f.topicName(t.Topic, t.TopicID)
		for j := range t.Partitions {
			if t.Partitions[j].ErrorCode == 0 {
				accepted[place{name, t.Partitions[j].Partition}] = true
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepted = accepted
	if p.isWhole {
		p.copier.finishRequest(p)
	}
	return nil
}

// copyUnanswered hands records with acks=0 to the copier after the request was sent.
func (f *Filter) copyUnanswered(x *filter.Exchange) {
	p, _ := x.Get().(*produced)
	if p == nil || !p.isSilent {
		return
	}
	p.accepted = map[place]bool{}
	for i := range p.parts {
		one := &p.parts[i]
		isWhole := !slices.ContainsFunc(one.batches, func(b *batch) bool { return !b.CheckCRC() })
		p.accepted[place{one.topic, one.place.partition}] = isWhole && x.Code == protocol.None
	}
	p.copier.finishRequest(p)
}
