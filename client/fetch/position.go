package fetch

import (
	"errors"
	"fmt"
	"time"

	"weir/client"

	"github.com/twmb/franz-go/pkg/kerr"
)

// maxUnknownIDs is how many fetches in a row may fail with UNKNOWN_TOPIC_ID until the topic counts
// as deleted. A broker also returns this error until it has heard of a new topic.
const maxUnknownIDs = 10

// PartitionError says which part of a topic was not read.
type PartitionError struct {
	client.TopicPartition
	Offset int64 // the first one that was not read, or -1 if it is not known
	Err    error
}

// Error implements error.
func (e *PartitionError) Error() string {
	from := ""
	if e.Offset >= 0 {
		from = fmt.Sprintf(" from offset %d", e.Offset)
	}
	return fmt.Sprintf("cannot read partition %d of topic %s%s, so the output is incomplete: %v", e.Partition, e.Topic,
		from, e.Err)
}

// Unwrap returns the cause.
func (e *PartitionError) Unwrap() error { return e.Err }

// position is how far a stream has read a partition. A fetch in flight has a copy of what it needs.
type position struct {
	Range
	epoch      int32 // of the last record, or -1
	busy       bool
	failing    time.Time // since when fetches fail; zero after a success
	held       time.Time // since when an open transaction blocks From; zero if none does
	warned     bool      // about failing or held
	unknownIDs int
	reported   error // the last error code since failing, which can be why the broker has stopped

	lane      *lane // nil without a merge
	read      int64 // the highest From so far; a merge can move From back
	isDone    bool  // it is not in stream.left
	hasMissed bool
	launched  time.Time // its last fetch
}

// advance updates a partition's position with the result of a fetch.
func (s *stream) advance(f *fetched, at *position, c *Chunk) {
	warn := func(format string, a ...any) {
		s.Warn(fmt.Sprintf("partition %d of topic %s: ", c.Partition, s.name) + fmt.Sprintf(format, a...))
	}
	miss := func(cause error) {
		s.missed = append(s.missed, &PartitionError{client.TopicPartition{Topic: s.name, Partition: c.Partition}, at.From, cause})
		at.hasMissed = true
	}
	jump, moved := f.moved[c.Partition]
	if !s.Follow && !moved && c.Err == nil && c.Next == at.From && c.Next >= s.limit(c) {
		c.Err = kerr.OffsetNotAvailable // a new leader's high watermark can lag
	}
	if c.Err != nil {
		if at.failing.IsZero() {
			at.failing, at.warned, at.reported = f.began, false, nil
		}
		if _, unreachable := errors.AsType[*UnreachableError](c.Err); !unreachable {
			at.reported = c.Err
		} else if at.reported != nil {
			c.Err = fmt.Errorf("%w, after %w", c.Err, at.reported)
		}
		if errors.Is(c.Err, kerr.UnknownTopicID) {
			at.unknownIDs++
		}
		// An attempt counts from its start, not from its result: the output can block for long.
		switch waited := f.began.Sub(at.failing); {
		case at.unknownIDs > maxUnknownIDs:
			miss(fmt.Errorf("the topic was deleted: %w", c.Err))
		case !IsRetriable(c.Err):
			miss(c.Err)
		case !s.Follow && waited > s.Timeout:
			miss(fmt.Errorf("no records for %v: %w", s.Timeout, c.Err))
		case waited > client.WarnAfter && !at.warned:
			at.warned = true
			warn("waiting at offset %d: %v", at.From, c.Err)
			return
		default:
			return
		}
		at.isDone = true
		delete(s.left, c.Partition)
		return
	}
	switch {
	case jump.isExact:
		warn("%s", jump.why)
	case moved && s.Follow && s.Skipped != nil:
		s.Skipped(&PartitionError{client.TopicPartition{Topic: s.name, Partition: c.Partition}, -1, errors.New(jump.why)})
	case moved:
		miss(errors.New(jump.why))
	}
	if !at.failing.IsZero() || c.Next != at.From {
		if at.warned {
			warn("resumed at offset %d", at.From)
		}
		at.failing, at.held, at.warned, at.unknownIDs = time.Time{}, time.Time{}, false, 0
	}
	if c.epoch >= 0 || moved {
		at.epoch = c.epoch
	}
	if at.From, at.read = c.Next, max(at.read, c.Next); at.From >= at.To {
		at.isDone = true
		delete(s.left, c.Partition)
	}
	if s.Isolation != ReadCommitted || at.From < c.Stable || c.Stable == c.End {
		return
	}
	if at.held.IsZero() {
		at.held = f.began
	} else if f.began.Sub(at.held) > client.WarnAfter && !at.warned {
		at.warned = true
		warn("an open transaction holds back the records from offset %d on", c.Stable)
	}
}

// abandon ends the reading of a partition at an offset. at is nil if its fetches have already ended.
func (s *stream) abandon(partition int32, at *position, offset int64, cause error) {
	s.missed = append(s.missed, &PartitionError{client.TopicPartition{Topic: s.name, Partition: partition}, offset, cause})
	if delete(s.left, partition); at != nil {
		at.isDone, at.hasMissed = true, true
	}
}
