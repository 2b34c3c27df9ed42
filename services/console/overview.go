package console

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/metrics"
	"weir/client"
	"weir/internal/report/findings"
	"weir/internal/report/permits"
	"weir/internal/report/status"
)

// topicRow is a topic in the list.
type topicRow struct {
	Name                 string
	Partitions, Replicas int
	Offsets              int64 // compaction and transactions leave fewer records
	IsComplete           bool  // Offsets and Size count all partitions
	Size                 int64 // -1 if it is unknown
	Internal             bool
	Problem              string // counts the partitions with the worst problem
	HasOffline           bool
	Older                string // where the older records of a branch lie, or ""
	Read                 client.TopicLag
	Troubled             []troubledGroup // is set only for the rows of a page
}

// HasSchemas reports whether the topic has the name that schema registries use by default.
func (r topicRow) HasSchemas() bool { return r.Name == client.DefaultSchemaTopic }

// Registered returns the number of running brokers and of stopped brokers that still have replicas.
func (o *overview) Registered() int { return o.Brokers + o.Missing }

// LostData returns the findings about lost data.
func (o *overview) LostData() []findings.Finding { return status.LostDataFindings(&o.Nodes, o.At) }

// overview is the state of a cluster at one time.
type overview struct {
	Begun   time.Time
	At      time.Time
	Latency time.Duration // of a request to a broker
	Brokers int
	Missing int        // brokers that have replicas and do not run
	Absent  []*absence // what they cause
	Offline *offlineNote
	Nodes   status.Cluster
	Topics  []topicRow
	Ends    int64            // the sum of the end offsets
	Unknown int              // partitions whose offsets are not known
	Traffic *metrics.Traffic // of the broker that serves the page; nil if none does
	Unread  int              // groups whose offsets are not known, -1 for all
}

// monitor watches a cluster while the list of topics is open.
type monitor struct {
	connection
	load     func(context.Context) *metrics.Traffic // returns nil if there is none to show
	noBranch atomic.Bool                            // no topic has its older records in another cluster

	looking chan struct{} // has an element while history is read or written
	history []*overview   // the newest is the last

	lags lagWatch
}

func newMonitor(c connection, load func(context.Context) *metrics.Traffic) *monitor {
	return &monitor{connection: c, load: load, looking: make(chan struct{}, 1),
		lags: lagWatch{Client: c.Client}}
}

// Pages that refresh themselves show a state that is at most this old, so that many open pages cost
// no more than one.
const freshness = 1500 * time.Millisecond

// overviews returns the states of the cluster in the last minute, and the state now. since is how
// old that may be.
func (c *monitor) overviews(ctx context.Context, since time.Time) (history []*overview, now *overview, err error) {
	select {
	case c.looking <- struct{}{}:
		defer func() { <-c.looking }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	n := len(c.history)
	if n > 0 && c.history[n-1].Begun.After(since) {
		return slices.Clone(c.history), c.history[n-1], nil
	}
	if now, err = c.overview(ctx); err != nil {
		return nil, nil, err
	}
	if n > 0 && now.At.Sub(c.history[n-1].At) > 30*time.Second {
		c.history = nil // nobody looked
	}
	if n = len(c.history); n == 0 || now.At.Sub(c.history[n-1].At) > time.Second {
		c.history = append(c.history, now)
		if n > 1 { // the topics are compared only with those before
			old := *c.history[n-2]
			old.Topics = nil
			c.history[n-2] = &old
		}
	}
	c.history = slices.DeleteFunc(c.history, func(o *overview) bool { return now.At.Sub(o.At) > chartTime })
	return slices.Clone(c.history), now, nil
}

func (c *monitor) overview(ctx context.Context) (*overview, error) {
	begun := time.Now()
	metadata, err := c.admin.Metadata(ctx)
	if errors.Is(err, io.EOF) {
		err = cmp.Or(c.ExplainOutdated(ctx), err)
	}
	if err != nil {
		return nil, err
	}
	o := &overview{Begun: begun, Latency: time.Since(begun)}
	state := c.ReadClusterState(ctx, &metadata)
	o.Brokers, o.Nodes = len(metadata.Brokers), state.Cluster
	offsetsRead := c.lags.begin(ctx)
	var sizes map[client.TopicPartition]int64
	var work sync.WaitGroup
	work.Go(func() { sizes = readSizes(ctx, state, nil) })
	var older map[string]client.Older
	work.Go(func() { older = c.olderRecords(ctx, metadata.Topics.Names()) })
	offsets := c.lags.read(ctx, offsetsRead) // before the ends, so that no valid offset is beyond them
	starts, ends, err := c.FirstAndNext(ctx, metadata.Topics)
	work.Wait()
	if err != nil {
		return nil, err
	}
	var lags map[string]client.TopicLag
	if o.Unread = -1; offsets != nil {
		lags, o.Unread = offsets.TopicLags(starts, client.WithUnlisted(ends, metadata.Topics)), offsets.Failed
	}
	reasons := newAbsences(metadata)
	topics := metadata.Topics.Sorted()
	for _, detail := range topics {
		row := topicRow{Name: detail.Topic, Partitions: len(detail.Partitions),
			Replicas: detail.Partitions.NumReplicas(),
			Internal: detail.IsInternal, Size: -1, Read: lags[detail.Topic],
			IsComplete: true, HasOffline: client.HasOffline(detail)}
		settled := kadm.PartitionDetails{}
		for number, partition := range detail.Partitions {
			settled[number] = state.Settled(partition)
			reasons.explain(settled[number])
			start, hasStart := starts.Lookup(detail.Topic, number)
			end, hasEnd := ends.Lookup(detail.Topic, number)
			if hasStart && hasEnd && cmp.Or(start.Err, end.Err) == nil {
				row.Offsets += max(0, end.Offset-start.Offset)
				o.Ends += end.Offset
			} else {
				row.IsComplete = false
				o.Unknown++
			}
			if s, ok := sizes[client.TopicPartition{Topic: detail.Topic, Partition: number}]; ok {
				row.Size = max(0, row.Size) + s
			}
		}
		row.Problem = client.Unhealthy(settled)
		if from, ok := older[detail.Topic]; ok {
			row.Older = from.String()
		}
		o.Topics = append(o.Topics, row)
	}
	o.Offline = c.explainTopics(ctx, topics...)
	o.Absent = reasons.list()
	o.Missing = len(reasons.missing)
	slices.SortStableFunc(o.Topics, func(a, b topicRow) int { return cmp.Compare(flag(a.Internal), flag(b.Internal)) })
	o.Traffic = c.load(ctx)
	o.At = time.Now()
	return o, nil
}

// olderRecords says where the older records of topics lie. A cluster without such topics never gets
// any, so it is asked only once.
func (c *monitor) olderRecords(ctx context.Context, topics []string) map[string]client.Older {
	if c.noBranch.Load() {
		return nil
	}
	topics = slices.DeleteFunc(topics, func(t string) bool { return permits.LacksOnTopic(ctx, kmsg.ACLOperationDescribeConfigs, t) })
	older := c.OlderRecords(ctx, topics)
	c.noBranch.Store(len(older) == 0 && len(topics) > 0 && ctx.Err() == nil)
	return older
}

func flag(b bool) int {
	if b {
		return 1
	}
	return 0
}
