package peek

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"weir/client"
	"weir/client/fetch"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// detailTimeout limits a look that a command can do without.
	detailTimeout = 5 * time.Second
	// maxAged limits the partitions from which FindOldestUnread fetches, because the console repeats it.
	maxAged = 200
	// agedAtOnce is the number of concurrent fetches from one broker, so a stalled one delays no others.
	agedAtOnce = 8
)

// FindOldestUnread sets OldestUnread of the partitions that have a lag, and returns the oldest of these
// times, or zero. It fetches one batch of each, which needs the permission Read. An error says why an
// older record may exist, as does l.Doubt.
func FindOldestUnread(ctx context.Context, c *client.Client, l *client.GroupLag) (oldest time.Time, err error) {
	ctx, cancel := c.WithTimeout(ctx, detailTimeout)
	defer cancel()
	var behind []*client.GroupPartition
	for i := range l.Partitions {
		if l.Partitions[i].Lag > 0 {
			behind = append(behind, &l.Partitions[i])
		}
	}
	if len(behind) > maxAged {
		slices.SortStableFunc(behind, func(a, b *client.GroupPartition) int { return cmp.Compare(b.Lag, a.Lag) })
		behind, err = behind[:maxAged], fmt.Errorf("only the %d partitions with the highest lag were read", maxAged)
	}
	readers := map[string]func() (*fetch.Reader, error){}
	failures := make([]error, len(behind))
	var slotsByLeader sync.Map
	var running sync.WaitGroup
	for i, p := range behind {
		if readers[p.Topic] == nil {
			readers[p.Topic] = sync.OnceValues(func() (*fetch.Reader, error) { return batchReader(ctx, c, p.Topic) })
		}
		reader := readers[p.Topic]
		running.Go(func() {
			r, err := reader()
			if err == nil {
				found, _ := slotsByLeader.LoadOrStore(r.Leader(p.Partition), make(chan struct{}, agedAtOnce))
				slots := found.(chan struct{})
				slots <- struct{}{}
				p.OldestUnread, err = firstTimestamp(ctx, r, p.Partition, p.Committed, p.End)
				<-slots
			}
			if err != nil {
				failures[i] = fmt.Errorf("cannot read partition %d of topic %s: %w", p.Partition, p.Topic, err)
			}
		})
	}
	running.Wait()
	for _, p := range behind {
		if !p.OldestUnread.IsZero() && (oldest.IsZero() || p.OldestUnread.Before(oldest)) {
			oldest = p.OldestUnread
		}
	}
	return oldest, cmp.Or(cmp.Or(failures...), err)
}

// batchReader returns a reader that fetches one batch at a time. It checks the permission first,
// because brokers log each request that they deny.
func batchReader(ctx context.Context, c *client.Client, topic string) (*fetch.Reader, error) {
	allowed, err := c.TopicOperations(ctx, topic)
	if err == nil && allowed.Lacks(kmsg.ACLOperationRead) {
		err = errors.New("the user lacks Read on it")
	}
	if err != nil {
		return nil, err
	}
	topics, err := c.TopicMetadata(ctx, topic)
	if err := cmp.Or(err, topics[topic].Err); err != nil {
		return nil, err
	}
	r := fetch.NewReader(c, topics[topic], fetch.ReadMarked)
	r.OneBatch = true
	return r, nil
}

// firstTimestamp returns the timestamp of the first record in [from, end) that was not aborted, or zero.
func firstTimestamp(ctx context.Context, r *fetch.Reader, partition int32, from, end int64) (time.Time, error) {
	for from < end {
		chunk := r.Fetch(ctx, fetch.Span{Partition: partition, Begin: from, From: from, To: end, End: end})
		if errors.Is(chunk.Err, kerr.OffsetOutOfRange) { // retention has deleted unread records
			if b := r.Bounds(ctx, []int32{partition}, time.Time{}, 0)[partition]; b.Err == nil && b.Start > from {
				from = b.Start
				continue
			}
		}
		if chunk.Err != nil {
			return time.Time{}, chunk.Err
		}
		if i := slices.IndexFunc(chunk.Records, func(x fetch.Record) bool { return x.State != fetch.Aborted }); i >= 0 {
			if timestamp := chunk.Records[i].Timestamp; timestamp.UnixMilli() >= 0 {
				return timestamp.UTC(), nil
			}
			return time.Time{}, errors.New("the record has no timestamp")
		}
		from = chunk.Next
	}
	return time.Time{}, nil
}
