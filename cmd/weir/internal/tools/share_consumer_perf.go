package tools

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/recreated"
	"weir/cmd/weir/internal/tools/flags"
)

// shareConsumerPerf is a run of kafka-share-consumer-perf-test.
type shareConsumerPerf struct {
	*consumerPerfFlags
	Streams
	threads, eachResult *flags.Option
	read                atomic.Int64 // records of all consumers
}

// perfSharer is a consumer of that run.
type perfSharer struct {
	client        *kgo.Client
	id            string
	number        int
	now, reported perfCount
}

func runShareConsumerPerf(ctx context.Context, args []string, s Streams) int {
	t := &shareConsumerPerf{consumerPerfFlags: commonPerfFlags("perf-share-consumer"), Streams: s}
	t.threads = t.Value("threads", "count", "The number of consumers.").Integer().Default("1")
	t.eachResult = t.Flag("show-consumer-stats", "Print a line for each consumer.")
	if err := t.Parse(args); err != nil {
		return s.misuse(t.Misuse("%s", err))
	}
	code, done := s.begin(t.Options, t.Named("help"), t.Named("version"),
		"This tool is used to verify the share consumer performance.")
	if done {
		return code
	}
	if err := t.Need(t.topic, t.server); err != nil {
		return s.misuse(err)
	}
	if err := t.readCommon(s, "perf-share-consumer-client"); err != nil {
		return s.misuse(err)
	}
	if !t.noHeader.Given() {
		s.printLine("start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms")
	}
	threads := t.threads.Int()
	if err := t.values(); err != nil {
		return s.ended(err)
	}
	if threads < 1 {
		return s.ended(errors.New("--threads must be at least 1."))
	}
	// Kafka's tool starts its clock before it subscribes. These consumers join and fetch as soon as they exist.
	began := perfCount{began: time.Now()}
	sharers, err := t.start(ctx)
	if err == nil {
		t.share(ctx, began, sharers)
	}
	for _, c := range sharers {
		c.client.Close()
	}
	return s.ended(err)
}

// start creates the consumers. It returns those that exist even if there is an error.
func (t *shareConsumerPerf) start(ctx context.Context) ([]*perfSharer, error) {
	var sharers []*perfSharer
	id := t.props["client.id"]
	size := int32(max(1, t.fetchSize.Int()))
	for i := range t.threads.Int() {
		c := &perfSharer{id: id, number: i + 1}
		if t.threads.Int() > 1 {
			c.id += "-" + strconv.Itoa(c.number)
		}
		t.props["client.id"] = c.id
		consumer, err := client.New(t.props, "ShareConsumer clientId="+c.id+", groupId="+t.props["group.id"], t.Err,
			kgo.ShareGroup(t.props["group.id"]), kgo.ConsumeTopics(t.topic.Text()),
			kgo.FetchMaxBytes(size), kgo.FetchMaxPartitionBytes(size))
		if err != nil {
			return sharers, err
		}
		c.client = consumer.Client
		sharers = append(sharers, c)
		if _, err := consumer.Brokers(ctx); err != nil {
			return sharers, err
		}
	}
	return sharers, nil
}

// share lets the consumers read, and prints what they have read.
func (t *shareConsumerPerf) share(ctx context.Context, began perfCount, sharers []*perfSharer) {
	var reading sync.WaitGroup
	for _, c := range sharers {
		reading.Go(func() { t.consume(ctx, c) })
	}
	reading.Wait()
	all := perfCount{began: time.Now()}
	for _, c := range sharers {
		all.bytes += c.now.bytes
		all.records += c.now.records
		if t.eachResult.Given() {
			c.now.began = all.began
			fmt.Fprintf(t.Out, "Share consumer %d having client id %s consumption metrics- %s\n",
				c.number, c.id, t.line(began, c.now))
		}
	}
	if all.records < t.wanted() {
		t.printTooFew(t.Streams)
	}
	t.printLine(t.line(began, all))
	if t.metrics.Given() {
		for _, c := range sharers {
			names := "{client-id=" + c.id + "}"
			printMetrics(t.Streams, map[string]float64{
				"consumer-share-fetch-manager-metrics:bytes-fetched-total:" + names:   float64(c.now.bytes),
				"consumer-share-fetch-manager-metrics:records-fetched-total:" + names: float64(c.now.records),
			})
		}
	}
}

// consume reads until the consumers together have enough records, or until this consumer has got no
// record for the time in --timeout. It accepts all records.
func (t *shareConsumerPerf) consume(ctx context.Context, c *perfSharer) {
	limit, interval := time.Duration(t.timeout.Int())*time.Millisecond, time.Duration(t.interval.Int())*time.Millisecond
	c.now.began = time.Now()
	c.reported = c.now
	last := c.now.began
	var topicIDs recreated.Tracker
	topicIDs.Follow(c.client)
	for t.read.Load() < t.wanted() && c.now.began.Sub(last) <= limit && ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		fetches := topicIDs.Observe(c.client.PollFetches(limited))
		cancel()
		c.now.began = time.Now()
		n := int64(fetches.NumRecords())
		if n == 0 {
			continue
		}
		last = c.now.began
		c.now.records += n
		t.read.Add(n)
		fetches.EachRecord(func(r *kgo.Record) { c.now.bytes += int64(len(r.Key) + len(r.Value)) })
		c.client.MarkAcks(kgo.AckAccept)
		if c.now.began.Sub(c.reported.began) >= interval {
			if t.detailed.Given() {
				t.printLine(fmt.Sprintf("%s for share consumer %d", t.line(c.reported, c.now), c.number))
			}
			c.reported = c.now
		}
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if err := c.client.FlushAcks(ending); err != nil {
		fmt.Fprintln(t.Err, "The records could not be acknowledged:", err)
	}
}

// line returns the columns for what was read up to a moment, with the rates since an earlier one.
func (t *shareConsumerPerf) line(since, now perfCount) string {
	elapsed := now.began.Sub(since.began).Milliseconds()
	rate := func(n float64) string { return javaFixed(n / (float64(elapsed) / 1000)) }
	return fmt.Sprintf("%s, %s, %.4f, %s, %s, %d, %d", t.format.format(since.began), t.format.format(now.began),
		float64(now.bytes)/megabyte,
		rate(float64(now.bytes-since.bytes)/megabyte), rate(float64(now.records-since.records)), now.records, elapsed)
}
