package fetch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/client"
	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/protocol/record"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Isolation says which transactional records a Reader returns.
type Isolation int

const (
	// ReadCommitted leaves out aborted records, and stops at the last stable offset.
	ReadCommitted Isolation = iota
	// ReadUncommitted returns all records.
	ReadUncommitted
	// ReadMarked returns all records, with their TxnState.
	ReadMarked
)

// Reader reads one topic. It is safe for concurrent use, once its fields are set.
type Reader struct {
	Isolation Isolation
	// Decompress replaces the decompression of Fetch, so that a server can bound its memory.
	Decompress func(record.Batch) ([]byte, error)
	OneBatch   bool // each fetch gets only the first batch

	client *client.Client
	name   string
	id     [16]byte
	memory allowance

	keepsMarkers bool // chunks have the control records too

	inFlight       atomic.Int64              // the most requests that a stream with this reader has at a time
	remainder      atomic.Pointer[remainder] // of the last Fetch, or nil
	throttledUntil atomic.Pointer[time.Time] // nil until a quota has held back records

	mu         sync.Mutex
	partitions kadm.PartitionDetails // replaced, never changed
}

// NewReader returns a reader for a topic whose metadata the caller has just read.
func NewReader(c *client.Client, t kadm.TopicDetail, isolation Isolation) *Reader {
	return &Reader{Isolation: isolation, client: c, name: t.Topic, id: t.ID, partitions: t.Partitions,
		memory: allowanceWithin(budget.Process().Limits.Available())}
}

// DecompressWithin returns a Reader.Decompress that fails with record.ErrTooLarge beyond a limit.
func DecompressWithin(limit int) func(record.Batch) ([]byte, error) {
	return func(b record.Batch) ([]byte, error) { return b.Codec().Decompress(nil, b.Body(), limit) }
}

// Leader returns the leader of a partition, or -1.
func (r *Reader) Leader(partition int32) int32 {
	if d, ok := r.metadata()[partition]; ok {
		return d.Leader
	}
	return -1
}

func (r *Reader) metadata() kadm.PartitionDetails {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.partitions
}

// refresh updates the leaders. If that fails, requests keep failing with their own errors.
func (r *Reader) refresh(ctx context.Context) {
	ctx, cancel := r.client.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	topics, err := r.client.TopicMetadata(ctx, r.name)
	if t := topics[r.name]; err == nil && t.Err == nil && len(t.Partitions) > 0 {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.partitions = t.Partitions
	}
}

// UnreachableError is the error for a request that got no response.
type UnreachableError struct {
	Broker int32
	Err    error
}

// Error implements error.
func (e *UnreachableError) Error() string {
	return fmt.Sprintf("broker %d is unreachable: %v", e.Broker, e.Err)
}

// Unwrap returns the error of the connection.
func (e *UnreachableError) Unwrap() error { return e.Err }

// ErrResponseTooLarge is the error for a batch that exceeds kgo.BrokerMaxReadBytes.
var ErrResponseTooLarge = errors.New("the response is too large")

// request sends a request to a leader once.
func (r *Reader) request(ctx context.Context, leader int32, req kmsg.Request) (kmsg.Response, *buffer.Buffer, error) {
	resp, recycled, err := r.client.RequestOnce(ctx, leader, req)
	switch {
	case err == nil:
		return resp, recycled, nil
	case errors.Is(context.Cause(ctx), errSilent):
		err = context.Cause(ctx)
	case strings.Contains(err.Error(), "invalid large response size"): // kgo does not export this error
		return nil, nil, fmt.Errorf("%w: %w", ErrResponseTooLarge, err)
	case client.IsPermanent(err):
		return nil, nil, err
	}
	return nil, nil, &UnreachableError{leader, err}
}

// errSilent is the cause of an UnreachableError if a broker accepts connections and does not respond.
var errSilent = errors.New("no response")

// IsRetriable reports whether a partition may be readable later.
func IsRetriable(err error) bool {
	_, unreachable := errors.AsType[*UnreachableError](err)
	return unreachable || errors.Is(err, errNoRecords) || kerr.IsRetriable(err) && !errors.Is(err, kerr.CorruptMessage)
}
