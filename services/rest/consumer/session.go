package consumer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/recreated"
	"weir/internal/net/httpmemory"
)

const (
	// fetchBytes limits what a session holds for each broker until the client reads it.
	fetchBytes = 1 << 20
	// pollRecords is how many records a session gets from the Kafka client at once.
	pollRecords = 500
	// commitEvery is the auto.commit.interval.ms of Kafka's consumer.
	commitEvery = 5 * time.Second
	// A partition whose batch has found no memory waits for a backoff, and then for the fetch of idle partitions. With
	// the Kafka client's defaults, each can take five seconds. The retries last as long as with those, half a minute.
	fetchWait    = 500 * time.Millisecond
	retryBackoff = 250 * time.Millisecond
	retries      = 120
)

// session is the connection of an instance to the cluster.
type session struct {
	*Instance
	client    *kgo.Client
	connected chan struct{} // closed when client is set
	topicIDs  recreated.Tracker
	checkedAt time.Time // by resumeRecreated

	// The Kafka client changes these when the group rebalances.
	mu     sync.Mutex
	next   map[Partition]int64 // the assigned partitions, with the next offset for the client
	unread []*kgo.Record       // fetched, and not yet given to the client
	dirty  bool                // next has changed since the last commit
	last   time.Time           // when offsets were last committed automatically
	// The Kafka client reports such a batch only once, and then stops reading its partition until it is moved.
	tooLarge map[Partition]*kgo.ErrDecompressTooLarge
}

// open connects the instance to the cluster, unless it is connected already.
func (i *Instance) open(ctx context.Context) (err error) {
	if i.session != nil {
		return nil
	}
	if i.topics == nil && i.pattern == nil && i.chosen == nil {
		return ErrNoTopics
	}
	s := &session{
		Instance:  i,
		connected: make(chan struct{}),
		next:      map[Partition]int64{},
		tooLarge:  map[Partition]*kgo.ErrDecompressTooLarge{},
		last:      time.Now(),
	}
	memory := httpmemory.FromContext(ctx).Unpacked()
	prefetch := int32(httpmemory.Scale(fetchBytes))
	options := append(slices.Clone(i.pool.Client),
		kgo.ClientID(i.key.Name),
		kgo.AllowAutoTopicCreation(), // as in Kafka's consumer
		kgo.FetchMaxWait(fetchWait),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryBackoff }),
		kgo.RequestRetries(retries),
		kgo.FetchMaxBytes(prefetch),
		kgo.FetchMaxPartitionBytes(prefetch),
		kgo.WithDecompressor(unpacker{memory}),
		kgo.ConsumeResetOffset(resetOffsets[i.settings.Reset]),
	)
	if i.pool.Dial != nil {
		options = append(options, kgo.Dialer(meteredDialer(i.pool.Dial, memory)), kgo.DialTLSConfig(nil))
	}
	if i.settings.Committed {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if i.chosen != nil {
		starts, err := s.chooseStarts(ctx)
		if err != nil {
			return err
		}
		options = append(options, kgo.ConsumePartitions(starts))
	} else {
		options = append(options, s.groupOptions()...)
	}
	if s.client, err = kgo.NewClient(options...); err != nil {
		return err
	}
	close(s.connected)
	i.session = s
	return nil
}

var resetOffsets = map[Reset]kgo.Offset{
	ResetLatest:   kgo.NewOffset().AtEnd(),
	ResetEarliest: kgo.NewOffset().AtStart(),
	ResetNone:     kgo.NoResetOffset(),
}

// groupOptions makes the Kafka client a member of the group.
func (s *session) groupOptions() []kgo.Opt {
	options := []kgo.Opt{
		kgo.ConsumerGroup(s.key.Group),
		kgo.DisableAutoCommit(),
		// Kafka's consumer has this strategy, too, so that it can be in the same group.
		kgo.Balancers(kgo.RangeBalancer()),
		kgo.AdjustFetchOffsetsFn(s.gain),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
			<-s.connected
			s.commitRead()
			s.lose(lost)
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) {
			s.lose(lost)
		}),
	}
	if s.pattern != nil {
		return append(options, kgo.ConsumeRegex(), kgo.ConsumeTopics(s.pattern.String()))
	}
	return append(options, kgo.ConsumeTopics(s.topics...))
}

// gain notes the partitions that the group has assigned. It returns where to begin in each.
func (s *session) gain(
	ctx context.Context, fetched map[string]map[int32]kgo.Offset,
) (map[string]map[int32]kgo.Offset, error) {
	known := map[Partition]int64{}
	var unknown []Partition
	for topic, partitions := range fetched {
		for number, offset := range partitions {
			p := Partition{topic, number}
			if at := offset.EpochOffset().Offset; at >= 0 {
				known[p] = at
			} else {
				unknown = append(unknown, p)
			}
		}
	}
	found, err := s.pool.resetPositions(ctx, s.settings.Reset, unknown)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, at := range known {
		s.next[p] = at
	}
	// The Kafka client must begin at s.next, even if the partition has grown in the meantime.
	for p, at := range found {
		s.next[p] = at
		fetched[p.Topic][p.Number] = kgo.NewOffset().At(at)
	}
	return fetched, nil
}

// lose forgets partitions that another member of the group gets.
func (s *session) lose(lost map[string][]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, numbers := range lost {
		for _, n := range numbers {
			delete(s.next, Partition{topic, n})
			delete(s.tooLarge, Partition{topic, n})
		}
	}
	s.unread = slices.DeleteFunc(s.unread, func(r *kgo.Record) bool {
		_, assigned := s.next[partitionOf(r)]
		return !assigned
	})
}

func partitionOf(r *kgo.Record) Partition { return Partition{r.Topic, r.Partition} }

func (s *session) assignment() []Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]Partition, 0, len(s.next))
	for p := range s.next {
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
	return all
}

// poll waits for records. It returns only errors that waiting does not solve.
func (s *session) poll(ctx context.Context) error {
	fetches := s.topicIDs.Observe(s.client.PollRecords(ctx, pollRecords))
	records := fetches.Records()
	s.mu.Lock()
	for _, r := range records {
		if _, assigned := s.next[partitionOf(r)]; assigned {
			s.unread = append(s.unread, r)
		}
	}
	fetches.EachError(func(topic string, number int32, err error) {
		_, assigned := s.next[Partition{topic, number}]
		if large, ok := errors.AsType[*kgo.ErrDecompressTooLarge](err); ok && assigned {
			s.tooLarge[Partition{topic, number}] = large
		}
	})
	s.mu.Unlock()
	if len(records) > 0 {
		return nil
	}
	for _, e := range fetches.Errors() {
		var refused *kerr.Error
		var missing *NoOffsetError
		if errors.As(e.Err, &refused) && !refused.Retriable || errors.As(e.Err, &missing) {
			return e.Err
		}
	}
	return nil
}

// checkStopped returns an error if a partition has stopped at a batch that is too large.
func (s *session) checkStopped() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.tooLarge {
		return fmt.Errorf("cannot read offset %d of %s-%d, because its batch does not fit into memory when decompressed: "+
			"raise the proxy's memory limit, or seek to offset %d", b.Offset, b.Topic, b.Partition, b.NextOffset)
	}
	return nil
}

// close leaves the group. The offsets are committed first, unless the client does that itself.
func (s *session) close() {
	s.commitRead()
	left := make(chan struct{})
	go func() {
		defer close(left)
		s.client.Close()
	}()
	select {
	case <-left:
	case <-time.After(leaveWithin): // the Kafka client goes on trying
	}
}
