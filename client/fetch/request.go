package fetch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/sys/buffer"
	"weir/internal/sys/steady"
)

const (
	// MaxBytes limits what is fetched of a partition at a time. A response has at least one batch,
	// whatever its size.
	MaxBytes = 1 << 20
	// fetchWait is how long a broker may wait for records.
	fetchWait = 500 * time.Millisecond
)

// errNoRecords means that a broker sends no records although the partition has more.
var errNoRecords = errors.New("the broker returned no records: it cannot read them from remote storage or from the " +
	"source cluster now")

// limit returns the offset up to which the reader can get records.
func (r *Reader) limit(c *Chunk) int64 {
	if r.Isolation == ReadCommitted {
		return c.Stable
	}
	return c.End
}

// fetch returns a chunk for each span, in their order. ReadMarked takes a single span.
func (r *Reader) fetch(ctx context.Context, leader int32, spans []Span, wait time.Duration) []Chunk {
	// Only a read_committed response lists the aborted transactions.
	committed := r.Isolation != ReadUncommitted
	chunks, empty := r.fetchOnce(ctx, leader, spans, committed, wait)
	if c := chunks[0]; r.Isolation == ReadMarked && c.Err == nil && c.Next == spans[0].From && c.Next >= c.Stable {
		committed = false
		chunks, empty = r.fetchOnce(ctx, leader, spans, committed, wait)
	}
	isBehind := func(c Chunk) bool { return c.Err == nil && c.Next < r.limit(&c) }
	if !empty || !slices.ContainsFunc(chunks, isBehind) {
		return chunks
	}
	// The offsets can have been written after the broker's read. So only those count as missing that
	// a second response lacks too.
	again, empty := r.fetchOnce(ctx, leader, spans, committed, fetchWait)
	for i, c := range chunks {
		switch {
		case !empty || !isBehind(c) || again[i].Err != nil:
		case r.isRemote(ctx, leader, spans[i]):
			again[i].Err = errNoRecords
		case committed: // Kafka before 4.0 can compact away the last batches of a log
			again[i].Next = min(c.Stable, spans[i].End)
		default:
			again[i].Next = min(c.End, spans[i].End)
		}
	}
	return again
}

// isRemote reports whether the leader may have to get the span from elsewhere. It then sends empty
// responses while that fails.
func (r *Reader) isRemote(ctx context.Context, leader int32, s Span) bool {
	const earliestLocalTimestamp = -4
	local := r.listOffsets(ctx, leader, []int32{s.Partition}, earliestLocalTimestamp, 0)[0]
	if IsRetriable(local.Err) || local.Err == nil && s.From < local.Offset {
		return true
	}
	older, ok := r.client.OlderRecords(ctx, []string{r.name})[r.name]
	return ok && older.Here < older.Records
}

// fetchOnce sends one request. empty means that the broker had no reason to hold back records, and
// sent none.
func (r *Reader) fetchOnce(
	ctx context.Context, leader int32, spans []Span, committed bool, wait time.Duration,
) (chunks []Chunk, empty bool) {
	chunks = make([]Chunk, len(spans))
	var resp kmsg.Response
	var err error
	response := new(memory)
	if leader >= 0 {
		resp, response.buffer, err = r.requestRecords(ctx, leader, r.FetchRequest(spans, committed, wait))
	}
	answers := map[int32]*kmsg.FetchResponseTopicPartition{}
	if f, ok := resp.(*kmsg.FetchResponse); ok {
		err, empty = kerr.ErrorForCode(f.ErrorCode), f.ThrottleMillis == 0
		for _, t := range f.Topics {
			for i := range t.Partitions {
				p := &t.Partitions[i]
				answers[p.Partition] = p
				empty = empty && len(p.RecordBatches) == 0 && p.ErrorCode == 0
			}
		}
	}
	for i, s := range spans {
		c := &chunks[i]
		*c = Chunk{Partition: s.Partition, Next: s.From, from: s.From, epoch: -1, response: response}
		switch answer := answers[s.Partition]; {
		case leader < 0:
			c.Err = client.WhyOffline(r.metadata()[s.Partition])
		case err != nil || answer == nil:
			c.Err = cmp.Or(err, errOmitted)
		default:
			r.fill(c, s, answer, committed)
		}
	}
	return chunks, empty
}

// requestRecords repeats a fetch while a quota makes the broker respond without partitions.
func (r *Reader) requestRecords(ctx context.Context, leader int32, req *kmsg.FetchRequest) (kmsg.Response, *buffer.Buffer, error) {
	for {
		resp, recycled, err := r.request(ctx, leader, req)
		f, ok := resp.(*kmsg.FetchResponse)
		if !ok || f.ThrottleMillis <= 0 || f.ErrorCode != 0 || len(f.Topics) > 0 {
			return resp, recycled, err
		}
		wait := time.Duration(f.ThrottleMillis) * time.Millisecond
		r.throttledUntil.Store(new(time.Now().Add(wait)))
		req.MaxBytes = min(req.MaxBytes, int32(r.responseSize()))
		if steady.Sleep(ctx, wait) != nil {
			return nil, nil, &UnreachableError{leader, context.Cause(ctx)}
		}
	}
}

// FetchRequest returns the request for spans of one leader. A caller needs it only to read a
// response that is too large for memory.
func (r *Reader) FetchRequest(spans []Span, committed bool, wait time.Duration) *kmsg.FetchRequest {
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic, topic.TopicID = r.name, r.id
	details := r.metadata()
	for _, s := range spans {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = s.Partition
		p.FetchOffset = s.From
		p.PartitionMaxBytes = cmp.Or(s.MaxBytes, MaxBytes)
		if r.OneBatch {
			p.PartitionMaxBytes = 1
		}
		p.CurrentLeaderEpoch = details[s.Partition].LeaderEpoch
		topic.Partitions = append(topic.Partitions, p)
	}
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = int32(min(len(spans)*MaxBytes, r.responseSize()))
	req.MinBytes = 1
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.SessionEpoch = -1
	if committed {
		req.IsolationLevel = 1
	}
	req.Topics = append(req.Topics, topic)
	return req
}

// responseSize divides the memory for responses among the requests that can be in flight. Under a
// quota, responses are small: a broker sends nothing until a whole one fits, which wastes the rest of the quota.
func (r *Reader) responseSize() int {
	size := r.memory.response() / int(max(1, r.inFlight.Load()))
	if r.throttledUntil.Load() != nil {
		return min(size, MaxBytes/2)
	}
	return size
}
