package console

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/console/registry"
	"weir/internal/httpmemory"
	"weir/protocol/record"
)

// span says which records of a partition a request is for: those of the batches with the offsets
// from ≤ offset < to. Of these batches, it leaves out the records before begin, and from end on.
type span struct{ begin, from, to, end int64 }

// recordReader reads the records of topics, and what a user types for a new one.
type recordReader struct {
	connection
	decoder
	reads chan struct{} // limits the responses with records that are in memory at a time
}

func newRecordReader(c connection, schemas *registry.Registry) *recordReader {
	return &recordReader{connection: c, decoder: decoder{schemas}, reads: make(chan struct{}, 4)}
}

// fetch returns the first records of a span. next is the first offset that has not been looked at;
// it grows with every call. The records of a batch may have most bytes.
func (c *recordReader) fetch(
	ctx context.Context, t kadm.TopicDetail, partition int32, wanted span, most int,
) (records []*kgo.Record, next int64, err error) {
	from := wanted.from
	select {
	case c.reads <- struct{}{}:
		defer func() { <-c.reads }()
	case <-ctx.Done():
		return nil, from, ctx.Err()
	}
	detail := t.Partitions[partition]
	if detail.Leader < 0 {
		return nil, from, errors.New("the partition has no leader")
	}
	resp, err := c.Broker(int(detail.Leader)).RetriableRequest(ctx, fetchRequest(t, partition, from))
	if err != nil {
		// kgo does not export this error.
		if strings.Contains(err.Error(), "invalid large response size") {
			return nil, from, &tooLarge{error: err, most: maxResponse}
		}
		return nil, from, err
	}
	f := resp.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(f.ErrorCode); err != nil {
		return nil, from, err
	}
	if len(f.Topics) != 1 || len(f.Topics[0].Partitions) != 1 {
		return nil, from, errors.New("the broker returned another partition")
	}
	answer := &f.Topics[0].Partitions[0]
	answer.RecordBatches = cutBatches(answer.RecordBatches, wanted.to)
	p, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: wanted.begin, Topic: t.Topic,
		Partition: partition},
		answer, unpacker{ctx, most, httpmemory.FromContext(ctx).Unpacked()}, nil)
	if unpacked := (*kgo.ErrDecompressTooLarge)(nil); errors.As(p.Err, &unpacked) {
		return nil, from, &tooLarge{error: p.Err, most: most}
	}
	if p.Err != nil && next <= from { // otherwise the next call fails, after the intact records
		return nil, from, p.Err
	}
	if next <= from {
		next = wanted.to // nothing is left: compaction has removed it
	}
	for i, record := range p.Records {
		if record.Offset >= wanted.end {
			p.Records = p.Records[:i]
			break
		}
	}
	return p.Records, min(next, wanted.end), nil
}

// cutBatches leaves out the batches that begin at an offset or after it. A response can have many
// more records than a page needs, and to decompress them takes most of its time.
func cutBatches(batches []byte, end int64) []byte {
	for at := 0; len(batches)-at >= record.HeaderSize; {
		b := record.Batch(batches[at:])
		// Messages of older formats have the offset of the last record that they contain.
		if b.Magic() != 2 || b.Size() < record.HeaderSize {
			break
		}
		if b.BaseOffset() >= end {
			return batches[:at]
		}
		at += b.Size()
	}
	return batches
}

func fetchRequest(t kadm.TopicDetail, partition int32, offset int64) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = partition
	p.FetchOffset = offset
	p.PartitionMaxBytes = fetchBytes
	p.CurrentLeaderEpoch = -1
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID, topic.Partitions = t.Topic, t.ID, append(topic.Partitions, p)
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = fetchBytes
	req.MinBytes = 0
	req.MaxWaitMillis = 0
	req.SessionEpoch = -1
	req.Topics = append(req.Topics, topic)
	return req
}

// unpacker decompresses at most so many bytes. It waits for memory until the context ends, because
// a file that is being saved would be lost.
type unpacker struct {
	ctx    context.Context
	most   int
	memory *httpmemory.Unpacked
}

// Decompress implements kgo.Decompressor.
func (u unpacker) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	most := u.most
	if codec == kgo.CodecSnappy {
		most = maxUnpacked // a stream can read only what Java has compressed with it
	}
	unpack := func(most int) ([]byte, error) { return record.Codec(codec).Decompress(nil, src, most) }
	measure := func(out []byte) int { return len(out) }
	out, err := u.memory.Unpack(most, record.ErrTooLarge, measure, unpack)
	for errors.Is(err, httpmemory.ErrBusy) && u.ctx.Err() == nil {
		out, err = u.memory.Unpack(most, record.ErrTooLarge, measure, unpack)
	}
	if errors.Is(err, record.ErrTooLarge) {
		return nil, kgo.ErrMaxDecompress
	}
	return out, err
}
