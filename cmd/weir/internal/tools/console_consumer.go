package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/recreated"
	"weir/config"
)

// consumerHint is the message of Kafka's console consumer about the classic protocol.
const consumerHint = "The consumer rebalance protocol (KIP-848) is production-ready! Set group.protocol=consumer to " +
	"try it out. " +
	"See https://kafka.apache.org/documentation/#consumer_rebalance_protocol"

func runConsoleConsumer(ctx context.Context, args []string, s Streams) int {
	f := newConsumerFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(f.Misuse("%s", err))
	}
	code, done := s.begin(f.Options, f.Named("help"), f.Named("version"),
		"This tool helps to read data from Kafka topics and outputs it to standard output.")
	if done {
		return code
	}
	if err := f.read(s); err != nil {
		return s.misuse(err)
	}
	format, err := f.newFormatter(s)
	if err != nil {
		return s.misuse(err)
	}
	if level, ok := f.props["isolation.level"]; ok && level != "read_committed" && level != "read_uncommitted" {
		s.failed(unknownError, invalidSetting(f.props, "isolation.level", "read_committed, read_uncommitted"))
		return 1
	}
	opts, err := f.subscription()
	if err != nil {
		return s.misuse(err)
	}
	c, err := client.New(f.props, "Consumer clientId="+f.props["client.id"]+", groupId="+f.props["group.id"], s.Err,
		opts...)
	if err != nil {
		return s.misuse(err)
	}
	if p := f.props["group.protocol"]; !f.partition.Given() && (p == "" || strings.EqualFold(p, "classic")) {
		fmt.Fprintln(s.Err, consumerHint)
	}
	defer c.WarnOfMissingDirs(ctx, f.props["bootstrap.servers"])()
	following, stop := context.WithCancel(ctx)
	defer stop()
	go f.included.follow(following, c)
	r := &reader{consumer: c.Client, consumerFlags: f, Streams: s, format: format, limit: f.most()}
	r.topicIDs.Follow(c.Client)
	return f.consume(ctx, s, r.run, r.finish, &r.count)
}

// most returns --max-messages, or -1 for no limit.
func (f *consumerFlags) most() int {
	if f.maxMessages.Given() {
		return f.maxMessages.Int()
	}
	return -1
}

// consume runs a console consumer and returns the exit code. count is the number of records that it
// has read.
func (f *consumerFlags) consume(
	ctx context.Context, s Streams, run func(context.Context) error, finish func(), count *int,
) int {
	err := f.ValueError()
	if err == nil {
		err = run(ctx)
	} else {
		err = javaError("joptsimple.OptionArgumentConversionException", err.Error())
	}
	finish()
	fmt.Fprintf(s.Err, "Processed a total of %d messages\n", *count)
	if f.events.Given() {
		s.printLine("shutdown_complete")
	}
	if err != nil {
		s.failed(unknownError, err)
		return 1
	}
	return 0
}

// subscription returns the options of the client for the topics, partitions and offsets to read.
func (f *consumerFlags) subscription() ([]kgo.Opt, error) {
	opts := []kgo.Opt{kgo.FetchMaxWait(500 * time.Millisecond)}
	if f.props["isolation.level"] == "read_committed" {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	reset, err := f.reset()
	if err != nil {
		return nil, err
	}
	opts = append(opts, kgo.ConsumeResetOffset(reset))
	if f.partition.Given() {
		offset, err := f.start()
		partitions := map[int32]kgo.Offset{int32(f.partition.Int()): offset}
		return append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{f.topic.Text(): partitions})), err
	}
	opts = append(opts, kgo.ConsumeStartOffset(reset))
	if f.topic.Given() {
		opts = append(opts, kgo.ConsumeTopics(f.topic.Text()), kgo.AllowAutoTopicCreation())
	} else {
		included, err := f.included.options(f.include.Text())
		if err != nil {
			return nil, err
		}
		opts = append(opts, included...)
	}
	if !f.grouped {
		return opts, nil // Kafka joins a group with a random name, which has no other members
	}
	opts = append(opts, kgo.ConsumerGroup(f.props["group.id"]), kgo.Balancers(kgo.RangeBalancer()))
	if strings.EqualFold(f.props["group.protocol"], "consumer") {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	if !f.commits() {
		opts = append(opts, kgo.DisableAutoCommit())
	} else {
		opts = append(opts, kgo.AutoCommitMarks())
		if f.props["auto.offset.reset"] != "none" {
			opts = append(opts, client.CommitPositions(f.props["isolation.level"] == "read_committed", reset)...)
		}
	}
	if id := f.props["group.instance.id"]; id != "" {
		opts = append(opts, kgo.InstanceID(id))
	}
	return opts, nil
}

// reset returns where the consumer starts without a committed offset.
func (f *consumerFlags) reset() (kgo.Offset, error) {
	const name = "auto.offset.reset"
	value := f.props[name]
	switch kind, ago, _ := strings.Cut(strings.ToLower(value), ":"); kind {
	case "", "latest":
		return kgo.NewOffset().AtEnd(), nil
	case "earliest":
		return kgo.NewOffset().AtStart(), nil
	case "none":
		return kgo.NoResetOffset(), nil
	case "by_duration":
		if d, ok := config.ResetDuration(ago); ok {
			return kgo.NewOffset().AfterMilli(time.Now().Add(-d).UnixMilli()), nil
		}
	}
	return kgo.Offset{}, &client.Exception{Class: "org.apache.kafka.common.config.ConfigException",
		Message: "Invalid value " + value + " for configuration " + name +
			": Invalid value `" + value + "` for configuration " + name +
			". The value must be either 'earliest', 'latest', 'none' or of the format 'by_duration:<PnDTnHnMn.nS.>'."}
}

// commits reports whether the consumer commits what it has read.
func (f *consumerFlags) commits() bool {
	return f.grouped && !strings.EqualFold(f.props["enable.auto.commit"], "false")
}

// reader prints records.
type reader struct {
	*consumerFlags
	Streams
	consumer *kgo.Client
	topicIDs recreated.Tracker
	format   formatter
	limit    int // -1 for none
	count    int
	out      []byte // the text of the records of a poll
	ends     []int  // where the text of each of them ends
}

const unknownError = "Unknown error when running consumer: "

// failed prints an error as Kafka's tool logs it. An error without a Java class is from a
// deserializer.
func (s Streams) failed(what string, err error) {
	if _, ok := err.(*client.Exception); !ok {
		err = javaError("org.apache.kafka.common.errors.SerializationException", err.Error())
	}
	client.Error(s.Err, what, "org.apache.kafka.tools.consumer.ConsoleConsumer")
	fmt.Fprintln(s.Err, client.Java(err))
}

// run prints records until it reaches a limit, the output is closed or the context ends. It returns
// an error if it cannot print a record.
func (r *reader) run(ctx context.Context) error {
	for r.limit < 0 || r.count < r.limit {
		fetches, ok := r.poll(ctx)
		if !ok {
			return nil
		}
		err := r.print(fetches)
		n, closed := r.Out.Write(r.out)
		r.mark(fetches, n)
		if closed != nil {
			fmt.Fprintln(r.Err, "Unable to write to standard out, closing consumer.")
			return nil
		}
		r.out, r.ends = r.out[:0], r.ends[:0]
		if err != nil {
			return err
		}
	}
	return nil
}

// mark marks those of the fetched records for commit whose text is in the first n bytes of r.out.
func (r *reader) mark(fetches kgo.Fetches, n int) {
	if r.commits() {
		printed, _ := slices.BinarySearch(r.ends, n+1)
		r.consumer.MarkCommitRecords(fetches.Records()[:printed]...)
	}
}

// poll waits for records. It returns false if there will be no more records: after --timeout-ms,
// after a permanent error, or when the context ends.
func (r *reader) poll(ctx context.Context) (kgo.Fetches, bool) {
	outer := ctx
	if r.timeout.Given() && r.timeout.Int() >= 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(r.timeout.Int())*time.Millisecond)
		defer cancel()
	}
	for {
		fetches := r.topicIDs.Observe(r.consumer.PollRecords(ctx, max(0, r.limit-r.count)))
		if ctx.Err() != nil && fetches.Empty() {
			if outer.Err() == nil {
				r.failed("Error processing message, terminating consumer process: ",
					&client.Exception{Class: "org.apache.kafka.common.errors.TimeoutException"})
			}
			return nil, false
		}
		for _, e := range fetches.Errors() {
			if k, ok := errors.AsType[*kerr.Error](e.Err); ok && !k.Retriable && ctx.Err() == nil {
				r.failed("Error processing message, terminating consumer process: ", client.Failure(k.Code, nil))
				return nil, false
			}
		}
		if !fetches.Empty() {
			return fetches, true
		}
	}
}

// print formats the records of some fetches into r.out.
func (r *reader) print(fetches kgo.Fetches) error {
	for iter := fetches.RecordIter(); !iter.Done(); {
		record := iter.Next()
		r.count++
		var err error
		before := len(r.out)
		if r.out, err = r.format(r.out, record); err != nil {
			r.out = r.out[:before]
			if !r.skipErrors.Given() {
				return err
			}
			r.failed("Error processing message, skipping this message: ", err)
		}
		r.ends = append(r.ends, len(r.out))
	}
	return nil
}

// finishWithin is how long Kafka's consumers take at most to commit their last offsets.
const finishWithin = 30 * time.Second

// finish commits the offsets of the printed records, and leaves the group.
func (r *reader) finish() {
	ctx, cancel := context.WithTimeout(context.Background(), finishWithin)
	defer cancel()
	if r.commits() {
		if err := r.consumer.CommitMarkedOffsets(ctx); err != nil {
			fmt.Fprintln(r.Err, "The offsets could not be committed:", err)
		}
	}
	r.consumer.CloseAllowingRebalance()
}
