package encrypt

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
	"weir/proxy/filter"
)

// maxProduced limits the decompressed size of a batch from a client. It is Kafka's lowest limit.
const maxProduced = 64 << 20

// ignores reports whether a Produce request with one topic can pass without being decoded.
func (f *Filter) ignores(x *filter.Exchange, s *protocol.ProduceStart) bool {
	if s.Topics == 0 {
		return true
	}
	name := f.topicName(string(s.Topic), s.TopicID)
	return name != "" && !f.encrypts(x, name)
}

// encryptProduce encrypts the records of a request. The partitions whose records cannot be
// encrypted do not reach the cluster.
func (f *Filter) encryptProduce(x *filter.Exchange, q *kmsg.ProduceRequest) (kmsg.Response, error) {
	if err := f.ids.Resolve(x, q); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(x.Context, patience)
	defer cancel()
	return filter.RefusePartitions(x, q, func(
		t *kmsg.ProduceRequestTopic, p *kmsg.ProduceRequestTopicPartition,
	) (*kmsg.ProduceResponseTopicPartition, error) {
		name := f.topicName(t.Topic, t.TopicID)
		if name == "" && t.TopicID != [16]byte{} { // the leader may know the id already
			return refuseRecords(filter.Refuse(protocol.UnknownTopicID, "the topic id is unknown")), nil
		}
		if !f.encrypts(x, name) || f.leavesToEarlier(name) || len(p.Records) == 0 {
			return nil, nil // the cluster refuses a topic without a name
		}
		f.matches.Add(1)
		if err := f.prepareKey(x, f.boundName(name)); err != nil {
			return nil, err
		}
		out := x.RequestBuffer(len(p.Records) + len(p.Records)/4)
		space := &room{memory: x.Memory, total: cap(out)}
		encrypted, err := f.encryptRecords(ctx, out[:0], f.boundName(name), q.Version, p.Records, space)
		if err != nil {
			return refuseRecords(err), nil
		}
		p.Records = encrypted
		return nil, nil
	})
}

// prepareKey sends the requests before this one to the broker if the topic has no valid key, because
// it can take seconds to get one.
func (f *Filter) prepareKey(x *filter.Exchange, topic string) error {
	if x.Flush == nil || f.keys.find(keyName{topic: topic, sealing: true}) != nil {
		return nil
	}
	return x.Flush()
}

// refuseRecords returns the result for a partition whose records could not be encrypted.
func refuseRecords(err error) *kmsg.ProduceResponseTopicPartition {
	result := kmsg.NewProduceResponseTopicPartition()
	result.BaseOffset = -1
	result.ErrorMessage = kmsg.StringPtr(err.Error())
	var refused *filter.Refused
	switch {
	case errors.As(err, &refused):
		result.ErrorCode = int16(refused.Code)
		result.ErrorMessage = &refused.Why
	case errors.Is(err, record.ErrTooLarge):
		result.ErrorCode = int16(protocol.MessageTooLarge)
	case errors.Is(err, protocol.ErrMalformed):
		result.ErrorCode = int16(protocol.CorruptMessage)
	default:
		// As brokers do when they cannot verify a transaction: producers try again.
		result.ErrorCode = int16(protocol.NotEnoughReplicas)
	}
	return &result
}

// encryptRecords appends the encrypted form of the batches in a request to out.
func (f *Filter) encryptRecords(
	ctx context.Context, out []byte, topic string, version int16, records []byte, room *room,
) ([]byte, error) {
	if version < 3 && messageset.IsSet(records) {
		return nil, filter.Refuse(protocol.UnsupportedVersion,
			"the topic is encrypted, which requires a client for Kafka 0.11 or later")
	}
	key, err := f.keys.sealingKey(ctx, topic)
	if err != nil {
		return nil, fmt.Errorf("no encryption key: %w", err)
	}
	w := workers.Get().(*worker)
	defer w.release()
	w.filter = f
	w.topic = topic
	w.key = key
	w.room = room
	for len(records) > 0 {
		b, rest, err := record.Next(records)
		if err != nil {
			return nil, err
		}
		if !b.CheckCRC() {
			return nil, fmt.Errorf("%w: the batch has a wrong CRC", protocol.ErrMalformed)
		}
		if out, err = w.encryptBatch(ctx, out, b); err != nil {
			return nil, err
		}
		records = rest
	}
	return out, nil
}

// encryptBatch appends the encrypted form of a batch to dst. It waits for memory between attempts,
// because record.AppendRewritten must not wait.
func (w *worker) encryptBatch(ctx context.Context, dst []byte, b record.Batch) ([]byte, error) {
	used := w.room.used
	for {
		out, err := record.AppendRewritten(dst, b, maxProduced, w.sealRecord)
		if !errors.Is(err, errNoRoom) {
			return out, err
		}
		w.room.used = used
		if err := w.room.await(ctx); err != nil {
			return dst, err
		}
	}
}

// worker encrypts or decrypts the records of a partition. It reuses its buffers.
type worker struct {
	sealer
	filter  *Filter
	topic   string // the name that the records are bound to
	key     *dataKey
	room    *room // for encrypted records
	opening openingKey
	value   []byte // of the current record
	headers []byte
	header  []byte // the value of the current header
}

var workers = sync.Pool{New: func() any { return new(worker) }}

// maxKept bounds the buffers that a worker keeps.
const maxKept = 1 << 20

// release returns a worker for reuse, without keys.
func (w *worker) release() {
	w.filter = nil
	w.key = nil
	w.room = nil
	w.opening = openingKey{}
	if cap(w.value)+cap(w.headers)+cap(w.header) > maxKept {
		w.value = nil
		w.headers = nil
		w.header = nil
	}
	workers.Put(w)
}

// sealRecord encrypts a record. Null stays null, so that compaction finds tombstones.
func (w *worker) sealRecord(r *record.Record) (changed bool, err error) {
	if r.HeaderCount > 0 && len(w.filter.headers) > 0 {
		w.headers, _ = changeHeaders(w.headers[:0], r, w.filter.headers, func(name, value []byte) ([]byte, error) {
			w.bind(w.topic, name, r.Key)
			w.header = w.seal(w.header[:0], w.key, value)
			return w.header, nil
		})
		r.Headers = w.headers
		changed = true
	}
	if r.Value != nil {
		w.bind(w.topic, nil, r.Key)
		w.value = w.seal(w.value[:0], w.key, r.Value)
		r.Value = w.value
		changed = true
	}
	if !w.room.takeBytes(len(r.Key) + len(r.Value) + len(r.Headers)) {
		return false, errNoRoom
	}
	return changed, nil
}
