package console

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/net/httpmemory"
	"weir/internal/report/permits"
	"weir/protocol/record"
	"weir/schema/records"
)

// span is a client.Span without its partition.
type span struct{ begin, from, to, end int64 }

// recordReader reads the records of topics, and what a user types for a new one.
type recordReader struct {
	connection
	decoder
	reads chan struct{} // limits the responses with records that are in memory at a time
}

func newRecordReader(c connection, codec records.Codec) *recordReader {
	return &recordReader{connection: c, decoder: decoder{codec}, reads: make(chan struct{}, 4)}
}

// fetch returns the first records of a span. next is the first offset that has not been looked at;
// it grows with every call. The records of a batch may have most bytes.
func (c *recordReader) fetch(
	ctx context.Context, t kadm.TopicDetail, partition int32, wanted span, most int,
) (records []client.Record, next int64, err error) {
	if permits.LacksOnTopic(ctx, kmsg.ACLOperationRead, t.Topic) {
		return nil, wanted.from, kerr.TopicAuthorizationFailed
	}
	select {
	case c.reads <- struct{}{}:
		defer func() { <-c.reads }()
	case <-ctx.Done():
		return nil, wanted.from, ctx.Err()
	}
	reader := c.NewReader(t, client.ReadMarked)
	limited := newUnpacker(ctx, most)
	reader.Decompressor, most = limited, limited.most
	chunk := reader.Fetch(ctx,
		client.Span{Partition: partition, Begin: wanted.begin, From: wanted.from, To: wanted.to, End: wanted.end})
	if errors.Is(chunk.Err, client.ErrResponseTooLarge) {
		chunk.Err = &tooLarge{error: chunk.Err, most: responseLimit()}
	} else if _, ok := errors.AsType[*kgo.ErrDecompressTooLarge](chunk.Err); ok {
		chunk.Err = &tooLarge{error: chunk.Err, most: most}
	}
	return chunk.Records, chunk.Next, chunk.Err
}

// unpacker decompresses at most so many bytes. It waits for memory until the context ends, because
// a file that is being saved would be lost.
type unpacker struct {
	ctx    context.Context
	most   int
	memory *httpmemory.Unpacked
	held   int // bytes of the earlier batches
}

func newUnpacker(ctx context.Context, most int) *unpacker {
	memory := httpmemory.FromContext(ctx).Unpacked()
	return &unpacker{ctx: ctx, most: min(most, memory.TotalBytes()), memory: memory}
}

// Decompress implements kgo.Decompressor.
func (u *unpacker) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	most := u.most
	if codec == kgo.CodecSnappy {
		most = maxUnpacked // a stream can read only what Java has compressed with it
	}
	unpack := func(dst []byte, most int) ([]byte, error) { return record.Codec(codec).Decompress(dst, src, most) }
	measure := func(out []byte) int { return len(out) }
	out, err := u.memory.Unpack(most, record.ErrTooLarge, measure, unpack)
	// With much in earlier batches, it would wait for itself. The reader returns those, and fetches again.
	for errors.Is(err, httpmemory.ErrBusy) && u.held <= u.memory.TotalBytes()/4 && u.ctx.Err() == nil {
		out, err = u.memory.Unpack(most, record.ErrTooLarge, measure, unpack)
	}
	if errors.Is(err, record.ErrTooLarge) {
		return nil, kgo.ErrMaxDecompress
	}
	u.held += len(out)
	return out, err
}
