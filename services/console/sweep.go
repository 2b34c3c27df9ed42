package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/fetch"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// sweep reads all that is left of a search, for a file or a count. Unlike a page, it has no budget of time or
// bytes, and always reads towards the end of a partition.
type sweep struct {
	*scan
	query  query
	test   func(*kgo.Record) (bool, error) // nil for all records
	reader *fetch.Reader
}

// newSweep returns the sweep for a request. With isWhole, it starts at the search's first page.
func (c *recordReader) newSweep(ctx context.Context, r *http.Request, isWhole bool) (*sweep, error) {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	t, err := c.topic(limited, r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	q, err := parseQuery(r.URL.Query(), time.Now())
	if err != nil {
		return nil, err
	}
	if err := q.checkPartition(t); err != nil {
		return nil, err
	}
	if isWhole {
		q.Next = ""
	}
	s := &sweep{scan: &scan{recordReader: c, topic: t, newest: q.Order == "newest"}, query: q,
		reader: fetch.NewReader(c.Client, t, fetch.ReadMarked)}
	s.test = s.query.test(ctx, &c.decoder)
	_, err = s.place(limited, &s.query)
	return s, err
}

// matches tests a record with the query.
func (s *sweep) matches(r *kgo.Record) (bool, error) {
	if s.test == nil {
		return true, nil
	}
	return s.test(r)
}

// unreadableRecord says that a record or a batch can never be read, although those after it may.
type unreadableRecord struct {
	partition int32
	offset    int64
	state     fetch.TxnState // Committed if it is unknown
	cause     error
}

func (u *unreadableRecord) Error() string {
	return fmt.Sprintf("partition %d, offset %d: %v", u.partition, u.offset, u.cause)
}

// sweepRetry is the pause between attempts to read a partition.
const sweepRetry = time.Second

// read returns the first records of a range, and the offset after them. It waits for a partition that is
// unavailable for the duration of stall. After an *unreadableRecord, the caller can continue at next.
func (s *sweep) read(
	ctx context.Context, partition int32, rest fetch.Range, maxBytes int32,
) (records []fetch.Record, next int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, stall)
	defer cancel()
	wanted := fetch.Span{Partition: partition, Begin: rest.From, From: rest.From, To: rest.To, End: rest.To,
		MaxBytes: maxBytes}
	for {
		if records, next, err = s.fetchWith(ctx, s.reader, wanted, maxUnpacked); err == nil {
			return records, next, nil
		}
		if !fetch.IsRetriable(err) || steady.Sleep(ctx, sweepRetry) != nil {
			break
		}
	}
	if large, ok := errors.AsType[*tooLarge](err); ok {
		large.measure(ctx, s.scan, partition, rest.From)
		return nil, max(rest.From+1, min(large.batch.NextOffset(), rest.To)), &unreadableRecord{partition, rest.From,
			large.state, fmt.Errorf("the batch is larger than %s, so only a consumer can read it", size(large.most))}
	}
	if errors.Is(err, kerr.CorruptMessage) || errors.Is(err, protocol.ErrMalformed) {
		return nil, rest.From + 1, &unreadableRecord{partition, rest.From, fetch.Committed, err}
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		err = errors.New("the records were deleted before they were read")
	}
	return nil, rest.From, fmt.Errorf("partition %d, offset %d: %w", partition, rest.From, err)
}
