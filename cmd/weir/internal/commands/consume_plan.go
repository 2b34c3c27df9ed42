package commands

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/client/fetch"
	"weir/internal/sys/steady"
)

// isolation returns the isolation.level of the client's file. Unlike in Kafka's consumer, the
// default is read_committed.
func (s *Session) isolation() (fetch.Isolation, error) {
	switch level := s.settings["isolation.level"]; strings.ToLower(level) {
	case "", "read_committed":
		return fetch.ReadCommitted, nil
	case "read_uncommitted":
		return fetch.ReadUncommitted, nil
	default:
		return 0, fmt.Errorf("%s: isolation.level must be read_committed or read_uncommitted, not %q", s.Config, level)
	}
}

// plan returns what to read of each topic, and notes what cannot be read.
func (r *reader) plan(ctx context.Context) (all []fetch.TopicRanges, err error) {
	isolation, err := r.isolation()
	if err != nil {
		return nil, err
	}
	from := int64(startOffset)
	if r.what.Offset != "" {
		if from, err = parseOffset(r.what.Offset); err != nil {
			return nil, fmt.Errorf("--offset: %w; for the last records, use --last", err)
		}
	}
	// Topics that exist come first: a wait for the others must not move their end offsets.
	all = make([]fetch.TopicRanges, len(r.topics))
	bounds := make([]map[int32]fetch.Bounds, len(r.topics))
	for isFirst := true; ; isFirst = false {
		var missing error
		for i, name := range r.topics {
			if all[i].Reader != nil {
				continue
			}
			topic, partitions, err := r.partitionsOf(ctx, name, r.what.Partitions)
			_, isMissing := errors.AsType[*unknownTopic](err)
			switch {
			case isMissing && r.what.Follow && client.CheckTopicName(name) == nil:
				if missing = errors.Join(missing, err); isFirst {
					r.warn("%v. Waiting for it", err)
				}
			case err != nil:
				return nil, err
			default:
				all[i], bounds[i] = r.planTopic(ctx, topic, partitions, isolation, from)
			}
		}
		if missing == nil {
			r.awaitTransactions(ctx, all, bounds)
			return all, ctx.Err()
		}
		if from == endOffset {
			from = startOffset // all records of the missing topics are new
		}
		if steady.Sleep(ctx, lookAgain/20) != nil {
			return nil, errors.Join(missing, ctx.Err())
		}
	}
}

// planTopic also returns the bounds of the partitions in which an open transaction shortens the range.
func (r *reader) planTopic(
	ctx context.Context, topic kadm.TopicDetail, partitions []int32, isolation fetch.Isolation, from int64,
) (_ fetch.TopicRanges, held map[int32]fetch.Bounds) {
	reader := fetch.NewReader(r.Client, topic, isolation)
	bounds := reader.Bounds(ctx, partitions, r.what.Since, r.timeout)
	ranges, held := map[int32]fetch.Range{}, map[int32]fetch.Bounds{}
	for _, p := range partitions {
		b := bounds[p]
		if b.Err != nil {
			r.unread = errors.Join(r.unread, &fetch.PartitionError{
				TopicPartition: client.TopicPartition{Topic: topic.Topic, Partition: p}, Offset: -1, Err: b.Err})
			continue
		}
		end := b.End
		if isolation == fetch.ReadCommitted {
			end = b.Stable
		}
		first := max(b.Since, min(from, b.End))
		if from == endOffset && r.what.Follow {
			first = end // an open transaction's records are new too
		} else if from == endOffset {
			first = b.End
		}
		ranges[p] = fetch.Range{From: first, To: max(first, end)}
		if ranges[p].To < b.End {
			held[p] = b
		}
		r.partitions++
		r.isPartial = r.isPartial || first > b.Start || r.what.StableOnly && end < b.End
	}
	return fetch.TopicRanges{Reader: reader, Ranges: ranges}, held
}
