package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	pollRecords = 10000
	// retryPause follows a poll that had only errors. kgo does not pause after errors that it
	// returns.
	retryPause = 100 * time.Millisecond
	// maxUnknownIDs is how many polls may fail with UNKNOWN_TOPIC_ID until the topic counts as
	// deleted. A broker also returns this error until it has heard of a new topic.
	maxUnknownIDs = 10
)

// failures tracks the Fetch errors of a reader, so that it never mistakes a partition that it
// cannot read for one that has ended.
type failures struct {
	next       map[int32]int64 // the offset after the last record of each partition
	retried    map[int32]error // the last retriable error since that record
	fatal      error           // of the partitions that were given up; the others are still read
	unknownIDs int
}

// noteErrors handles the errors of a poll whose records have been taken. It returns an error that
// concerns the whole topic.
func (r *reader) noteErrors(ctx context.Context, fetches kgo.Fetches) (err error) {
	records, isRetrying := fetches.NumRecords(), false
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if n := len(p.Records); n > 0 {
			r.next[p.Partition], r.unknownIDs = p.Records[n-1].Offset+1, 0
			delete(r.retried, p.Partition)
		}
		if errors.Is(p.Err, kerr.UnknownTopicID) && !isRetrying {
			r.unknownIDs++
		}
		_, isWanted := r.left[p.Partition]
		switch {
		case p.Err == nil, errors.Is(p.Err, context.DeadlineExceeded), errors.Is(p.Err, context.Canceled):
		case len(p.Records) > 0 && records == pollRecords:
			// More records may be buffered. The error returns after them.
		case kerr.IsRetriable(p.Err) && !errors.Is(p.Err, kerr.CorruptMessage) && r.unknownIDs <= maxUnknownIDs:
			isRetrying = true
			if isWanted {
				r.retried[p.Partition] = p.Err
				r.seen.forget() // the response does not show that the partition has ended
			}
		case p.Partition < 0:
			err = fmt.Errorf("topic %s: %w", r.what.Topic, p.Err)
		case isWanted:
			r.fatal = errors.Join(r.fatal, r.unreadable(p.Partition, p.Err))
			delete(r.left, p.Partition)
			r.kafka.PauseFetchPartitions(map[string][]int32{r.what.Topic: {p.Partition}})
		}
	})
	if isRetrying && records == 0 {
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
	return err
}

// giveUp returns the error after no records have arrived for too long.
func (r *reader) giveUp(silent int32) error {
	err := fmt.Errorf("no broker has sent the remaining records for %v", silence)
	for p, cause := range r.retried {
		if _, isWanted := r.left[p]; isWanted {
			return r.unreadable(p, fmt.Errorf("%w: %w", err, cause))
		}
	}
	return r.unreadable(silent, err)
}

func (r *reader) unreadable(partition int32, cause error) error {
	return fmt.Errorf("cannot read partition %d of topic %s from offset %d, so the output is incomplete: %w",
		partition, r.what.Topic, r.next[partition], cause)
}

// isClosedPipe reports whether a write has failed because the reader of a pipe has left.
func isClosedPipe(err error) bool {
	const brokenPipe, noData = syscall.Errno(109), syscall.Errno(232) // of Windows
	return errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe) ||
		runtime.GOOS == "windows" && (errors.Is(err, brokenPipe) || errors.Is(err, noData))
}
