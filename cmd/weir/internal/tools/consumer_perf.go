package tools

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/recreated"
)

// consumerPerf is a run of kafka-consumer-perf-test.
type consumerPerf struct {
	*consumerPerfFlags
	Streams
	began     time.Time
	rebalance rebalanceTime
	now       perfCount
	reported  perfCount
}

// perfCount is what has been read at some time.
type perfCount struct {
	began          time.Time
	bytes, records int64
}

// rebalanceTime measures how long a consumer has no partitions.
type rebalanceTime struct {
	sync.Mutex
	lost         time.Time // when the consumer lost its partitions
	total, round time.Duration
}

func (r *rebalanceTime) revoked() {
	r.Lock()
	defer r.Unlock()
	r.lost = time.Now()
}

func (r *rebalanceTime) assigned() {
	r.Lock()
	defer r.Unlock()
	r.total += time.Since(r.lost)
	r.round += time.Since(r.lost)
}

// takeTimes returns the times since the start and since the last call.
func (r *rebalanceTime) takeTimes() (total, round int64) {
	r.Lock()
	defer r.Unlock()
	total, round = r.total.Milliseconds(), r.round.Milliseconds()
	r.round = 0
	return total, round
}

func runConsumerPerf(ctx context.Context, args []string, s Streams) int {
	f := newConsumerPerfFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(f.Misuse("%s", err))
	}
	code, done := s.begin(f.Options, f.Named("help"), f.Named("version"),
		"This tool is used to verify the consumer performance.")
	if done {
		return code
	}
	if err := f.read(s); err != nil {
		return s.misuse(err)
	}
	if !f.noHeader.Given() {
		first := "start.time, end.time"
		if f.detailed.Given() {
			first = "time, threadId"
		}
		s.printLine(first + ", data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, " +
			"fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec")
	}
	if err := f.values(); err != nil {
		return s.ended(err)
	}
	t := &consumerPerf{consumerPerfFlags: f, Streams: s, began: time.Now()}
	t.now.began = t.began
	t.reported.began = t.began
	t.rebalance.lost = t.began
	opts, err := t.options()
	if err != nil {
		return s.ended(err)
	}
	c, err := client.New(f.props, "Consumer clientId="+f.props["client.id"]+", groupId="+f.props["group.id"], s.Err,
		opts...)
	if err != nil {
		return s.ended(err)
	}
	defer c.Client.CloseAllowingRebalance()
	if _, err := c.Brokers(ctx); err != nil {
		return s.ended(err)
	}
	following, stop := context.WithCancel(ctx)
	defer stop()
	go t.included.follow(following, c)
	t.consume(ctx, c)
	t.printSummary()
	return 0
}

func (t *consumerPerf) options() ([]kgo.Opt, error) {
	start := kgo.NewOffset().AtStart()
	if t.latest.Given() {
		start = kgo.NewOffset().AtEnd()
	}
	opts := []kgo.Opt{
		kgo.ConsumerGroup(t.props["group.id"]), kgo.ConsumeResetOffset(start),
		kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()),
		kgo.FetchMaxPartitionBytes(int32(max(1, t.fetchSize.Int()))),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { t.rebalance.assigned() }),
		kgo.OnPartitionsRevoked(func(context.Context, *kgo.Client, map[string][]int32) { t.rebalance.revoked() }),
	}
	switch t.props["isolation.level"] {
	case "", "read_uncommitted":
	case "read_committed":
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	default:
		return nil, invalidSetting(t.props, "isolation.level", "read_committed, read_uncommitted")
	}
	if strings.EqualFold(t.props["enable.auto.commit"], "false") {
		opts = append(opts, kgo.DisableAutoCommit())
	}
	if strings.EqualFold(t.props["group.protocol"], "consumer") {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	if t.topic.Given() {
		return append(opts, kgo.ConsumeTopics(t.topic.Text())), nil
	}
	included, err := t.included.options(t.include.Text())
	return append(opts, included...), err
}

// consume reads until it has enough records, or until no record has arrived for the time in
// --timeout.
func (t *consumerPerf) consume(ctx context.Context, c *client.Client) {
	wanted := t.wanted()
	limit := time.Duration(t.timeout.Int()) * time.Millisecond
	interval := time.Duration(t.interval.Int()) * time.Millisecond
	last := t.began
	var topicIDs recreated.Tracker
	topicIDs.Follow(c.Client)
	for t.now.records < wanted && t.now.began.Sub(last) <= limit && ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		fetches := topicIDs.Observe(c.Client.PollFetches(limited))
		cancel()
		t.now.began = time.Now()
		if fetches.NumRecords() > 0 {
			last = t.now.began
		}
		fetches.EachRecord(func(r *kgo.Record) {
			t.now.records++
			t.now.bytes += int64(len(r.Key) + len(r.Value))
		})
		if t.now.began.Sub(t.reported.began) >= interval && fetches.NumRecords() > 0 {
			if t.detailed.Given() {
				t.printProgress()
			}
			t.reported = t.now
		}
	}
	if t.now.records < wanted {
		t.printTooFew(t.Streams)
	}
	t.now.began = time.Now()
}

const megabyte = 1 << 20

func (t *consumerPerf) printProgress() {
	_, joined := t.rebalance.takeTimes()
	elapsed := t.now.began.Sub(t.reported.began).Milliseconds()
	size := float64(t.now.bytes-t.reported.bytes) / megabyte
	n := float64(t.now.records - t.reported.records)
	fetching := elapsed - joined
	var sizeRate, rate float64
	if fetching > 0 {
		sizeRate = 1000 * size / float64(fetching)
		rate = 1000 * n / float64(fetching)
	}
	fmt.Fprintf(t.Out, "%s, 0, %.4f, %.4f, %d, %.4f, %d, %d, %.4f, %.4f\n",
		t.format.format(t.now.began), float64(t.now.bytes)/megabyte,
		1000*size/float64(elapsed), t.now.records, 1000*n/float64(elapsed), joined, fetching, sizeRate, rate)
}

func (t *consumerPerf) printSummary() {
	joined, _ := t.rebalance.takeTimes()
	if !t.detailed.Given() {
		elapsed := t.now.began.Sub(t.began).Milliseconds()
		fetching := elapsed - joined
		size := float64(t.now.bytes) / megabyte
		n := float64(t.now.records)
		rate := func(n float64, ms int64) string { return javaFixed(n / (float64(ms) / 1000)) }
		fmt.Fprintf(t.Out, "%s, %s, %.4f, %s, %d, %s, %d, %d, %s, %s\n",
			t.format.format(t.began), t.format.format(t.now.began),
			size, rate(size, elapsed), t.now.records, rate(n, elapsed), joined, fetching, rate(size, fetching),
			rate(n, fetching))
	}
	if t.metrics.Given() {
		names := "{client-id=" + t.props["client.id"] + "}"
		printMetrics(t.Streams, map[string]float64{
			"consumer-fetch-manager-metrics:bytes-consumed-total:" + names:   float64(t.now.bytes),
			"consumer-fetch-manager-metrics:records-consumed-total:" + names: float64(t.now.records),
		})
	}
}

// javaFixed prints a number with four decimals, as Java does.
func javaFixed(f float64) string {
	text := strconv.FormatFloat(f, 'f', 4, 64)
	return strings.TrimPrefix(strings.Replace(text, "Inf", "Infinity", 1), "+")
}
