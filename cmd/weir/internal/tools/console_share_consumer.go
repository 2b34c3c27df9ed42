package tools

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/recreated"
)

func runConsoleShareConsumer(ctx context.Context, args []string, s Streams) int {
	f := newShareConsumerFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(f.Misuse("%s", err))
	}
	const about = "This tool helps to read data from Kafka topics using share groups and outputs it to standard output."
	if code, done := s.begin(f.Options, f.Named("help"), f.Named("version"), about); done {
		return code
	}
	if err := f.readShare(s); err != nil {
		return s.misuse(err)
	}
	format, err := f.newFormatter(s)
	if err != nil {
		return s.misuse(err)
	}
	c, err := client.New(f.props, "ShareConsumer clientId="+f.props["client.id"]+", groupId="+f.props["group.id"],
		s.Err,
		kgo.ShareGroup(f.props["group.id"]), kgo.ConsumeTopics(f.topic.Text()))
	if err != nil {
		return s.misuse(err)
	}
	r := &shareReader{consumer: c.Client, shareConsumerFlags: f, Streams: s, format: format, limit: f.most()}
	r.topicIDs.Follow(c.Client)
	return f.consume(ctx, s, r.run, r.finish, &r.count)
}

// shareReader prints the records that it acquires as a member of a share group.
type shareReader struct {
	*shareConsumerFlags
	Streams
	consumer *kgo.Client
	topicIDs recreated.Tracker
	format   formatter
	limit    int // -1 for none
	count    int
}

const stopped = "Error processing message, terminating consumer process: "

// run prints records until it reaches a limit, the output is closed or the context ends. It returns
// an error if it cannot print a record.
func (r *shareReader) run(ctx context.Context) error {
	status := kgo.AckAccept
	switch {
	case r.reject.Given():
		status = kgo.AckReject
	case r.release.Given():
		status = kgo.AckRelease
	}
	for r.limit < 0 || r.count < r.limit {
		record := r.next(ctx)
		if record == nil {
			return nil
		}
		r.count++
		text, err := r.format(nil, record)
		switch {
		case err != nil && !r.skipErrors.Given():
			return err
		case err != nil:
			r.failed("Error processing message, rejecting this message: ", err)
			record.Ack(kgo.AckReject)
			continue
		}
		if _, err := r.Out.Write(text); err != nil {
			fmt.Fprintln(r.Err, "Unable to write to standard out, closing consumer.")
			return nil
		}
		record.Ack(status)
	}
	return nil
}

// next waits for a record. It returns nil if there will be no more records: after --timeout-ms,
// after a permanent error, or when the context ends.
func (r *shareReader) next(ctx context.Context) *kgo.Record {
	wait := ctx
	if r.timeout.Given() && r.timeout.Int() >= 0 {
		var cancel context.CancelFunc
		wait, cancel = context.WithTimeout(ctx, time.Duration(r.timeout.Int())*time.Millisecond)
		defer cancel()
	}
	for {
		fetches := r.topicIDs.Observe(r.consumer.PollRecords(wait, 1))
		if records := fetches.Records(); len(records) > 0 {
			return records[0]
		}
		if ctx.Err() != nil {
			return nil
		}
		if wait.Err() != nil {
			r.failed(stopped, &client.Exception{Class: "org.apache.kafka.common.errors.TimeoutException"})
			return nil
		}
		for _, e := range fetches.Errors() {
			if k, ok := errors.AsType[*kerr.Error](e.Err); ok && !k.Retriable {
				r.failed(stopped, client.Failure(k.Code, nil))
				return nil
			}
		}
	}
}

// finish sends the last acknowledgements, and leaves the group.
func (r *shareReader) finish() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := r.consumer.FlushAcks(ctx); err != nil {
		fmt.Fprintln(r.Err, "The records could not be acknowledged:", err)
	}
	r.consumer.Close()
}
