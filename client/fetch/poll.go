package fetch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// fetched is the result of one request of a stream.
type fetched struct {
	stream    *stream
	leader    int32
	began     time.Time
	chunks    []Chunk
	response  *memory             // of the chunks
	positions map[int32]*position // only for the goroutine of the stream
	moved     map[int32]move      // of the partitions whose Next is not where their records end
}

// move is a jump of a position.
type move struct {
	why     string
	isExact bool // no record lies between the last one that was read and the new position
}

func truncation(from, to int64) move {
	return move{fmt.Sprintf("the log was truncated from offset %d to %d", from, to), true}
}

// launch starts a fetch for each leader that has none in flight.
func (s *stream) launch(ctx context.Context) {
	idle := slices.DeleteFunc(slices.Collect(maps.Keys(s.left)), func(p int32) bool {
		return s.left[p].busy || s.merge != nil && !s.merge.wants(s.left[p].lane)
	})
	// The topics share a connection, on which a fetch that waits delays the others.
	wait := fetchWait / time.Duration(len(s.all))
	if len(s.all) > 1 && time.Since(s.advanced) < fetchWait {
		wait /= 50
	}
	for leader, partitions := range s.byLeader(idle) {
		if s.busy[leader] {
			continue
		}
		s.busy[leader] = true
		// Brokers fill a response in the order of the request, so a fixed order would starve the last.
		rand.Shuffle(len(partitions), func(i, j int) { partitions[i], partitions[j] = partitions[j], partitions[i] })
		if s.merge != nil {
			slices.SortStableFunc(partitions, func(a, b int32) int { return s.left[a].lane.compare(s.left[b].lane) })
		}
		if !s.Follow {
			partitions = partitions[:min(len(partitions), s.width)]
		}
		f := fetched{stream: s, leader: leader, began: time.Now(), response: new(memory),
			positions: map[int32]*position{}, moved: map[int32]move{}}
		wanted := make([]request, len(partitions))
		for i, p := range partitions {
			at := s.left[p]
			at.busy, at.launched, f.positions[p] = true, f.began, at
			wanted[i] = request{Span{Partition: p, Begin: at.From, From: at.From, To: at.To, End: at.To, counted: at.read},
				at.epoch, !at.failing.IsZero()}
			if s.merge != nil {
				wanted[i].MaxBytes = int32(s.merge.fetchSize(at.lane))
			}
		}
		go func() {
			s.poll(ctx, &f, wanted, wait)
			select {
			case s.results <- f:
			case <-ctx.Done():
			}
		}()
	}
}

// request is what a fetch knows about a position.
type request struct {
	Span
	epoch     int32
	isFailing bool
}

// poll fetches from one leader. It uses none of the stream's mutable state.
func (s *stream) poll(ctx context.Context, f *fetched, wanted []request, wait time.Duration) {
	var spans []Span
	for _, at := range wanted {
		if p := at.Partition; s.Follow && at.isFailing && at.epoch >= 0 && f.leader >= 0 {
			if end, ok := s.endOfEpoch(ctx, p, at.epoch); ok && end < at.From {
				f.chunks = append(f.chunks, Chunk{Partition: p, Next: end, from: at.From, epoch: -1})
				f.moved[p] = truncation(at.From, end)
				continue
			}
		}
		spans = append(spans, at.Span)
	}
	if len(spans) == 0 {
		return
	}
	failed, progressed := false, false
	for i, c := range s.fetch(ctx, f.leader, spans, wait) {
		if errors.Is(c.Err, kerr.OffsetOutOfRange) {
			switch b := s.Bounds(ctx, []int32{c.Partition}, time.Time{}, 0)[c.Partition]; {
			case b.Err != nil:
				c.Err = b.Err
			case c.Next < b.Start:
				f.moved[c.Partition] = move{why: fmt.Sprintf("offsets %d to %d were deleted before they were read", c.Next,
					min(b.Start, spans[i].To)-1)}
				c.Next, c.Err = b.Start, nil
			case s.Follow && c.Next > b.End:
				epoch := wanted[slices.IndexFunc(wanted, func(at request) bool { return at.Partition == c.Partition })].epoch
				c.Next, f.moved[c.Partition] = s.rewind(ctx, c.Partition, c.Next, epoch, b)
				c.Err = nil
			}
		}
		failed, progressed = failed || c.Err != nil, progressed || c.Next != spans[i].From
		f.chunks, f.response = append(f.chunks, c), c.response
	}
	if failed && (progressed || pause(ctx)) {
		s.refresh(ctx)
	}
}

// rewind returns where to continue in a log that ends before a position. Without the epoch's end, it is unknown
// which of the log's records are new.
func (r *Reader) rewind(ctx context.Context, partition int32, from int64, epoch int32, b Bounds) (int64, move) {
	if epoch >= 0 {
		if end, ok := r.endOfEpoch(ctx, partition, epoch); ok && end <= b.End {
			return end, truncation(from, end)
		}
	}
	m := truncation(from, b.End)
	if b.Start < b.End {
		m = move{why: m.why + ", and may have new records before that"}
	}
	return b.End, m
}

// endOfEpoch returns where a leader epoch ends in the leader's log. After an unclean election or a
// reset, that can be before the records that were read.
func (r *Reader) endOfEpoch(ctx context.Context, partition, epoch int32) (end int64, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var req kadm.OffsetForLeaderEpochRequest
	req.Add(r.name, partition, epoch)
	found, err := kadm.NewClient(r.client.Client).OffsetForLeaderEpoch(ctx, req)
	o, ok := found[r.name][partition]
	return o.EndOffset, err == nil && ok && o.Err == nil && o.EndOffset >= 0
}
