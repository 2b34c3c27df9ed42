package console

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client/fetch"
	"weir/internal/net/httpmemory"
	"weir/internal/report/permits"
	"weir/protocol/record"
	"weir/schema/records"
)

// span is a fetch.Span without its partition.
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
) (records []fetch.Record, next int64, err error) {
	if permits.LacksOnTopic(ctx, kmsg.ACLOperationRead, t.Topic) {
		return nil, wanted.from, kerr.TopicAuthorizationFailed
	}
	return c.fetchWith(ctx, fetch.NewReader(c.Client, t, fetch.ReadMarked),
		fetch.Span{Partition: partition, Begin: wanted.begin, From: wanted.from, To: wanted.to, End: wanted.end}, most)
}

// fetchWith is fetch with a reader that remembers new leaders. No other goroutine may use the reader.
func (c *recordReader) fetchWith(
	ctx context.Context, reader *fetch.Reader, wanted fetch.Span, most int,
) (records []fetch.Record, next int64, err error) {
	select {
	case c.reads <- struct{}{}:
		defer func() { <-c.reads }()
	case <-ctx.Done():
		return nil, wanted.From, ctx.Err()
	}
	limited := newUnpacker(ctx, most)
	reader.Decompress, most = limited.decompress, limited.most
	chunk := reader.Fetch(ctx, wanted)
	if errors.Is(chunk.Err, fetch.ErrResponseTooLarge) {
		chunk.Err = &tooLarge{error: chunk.Err, most: responseLimit()}
	} else if errors.Is(chunk.Err, record.ErrTooLarge) {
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

// decompress is a fetch.Reader.Decompress.
func (u *unpacker) decompress(b record.Batch) ([]byte, error) {
	most := u.most
	if b.Codec() == record.Snappy {
		most = maxUnpacked // a stream can read only what Java has compressed with it
	}
	unpack := func(dst []byte, most int) ([]byte, error) { return b.Codec().Decompress(dst, b.Body(), most) }
	measure := func(out []byte) int { return len(out) }
	out, err := u.memory.Unpack(most, record.ErrTooLarge, measure, unpack)
	// With much in earlier batches, it would wait for itself. The reader returns those, and fetches again.
	for errors.Is(err, httpmemory.ErrBusy) && u.held <= u.memory.TotalBytes()/4 && u.ctx.Err() == nil {
		out, err = u.memory.Unpack(most, record.ErrTooLarge, measure, unpack)
	}
	u.held += len(out)
	return out, err
}
