package commands

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/internal/sys/steady"
	"weir/internal/text/quantity"
)

// isolation returns the isolation.level of the client's file. Unlike in Kafka's consumer, the
// default is read_committed.
func (s *Session) isolation() (client.Isolation, error) {
	switch level := s.settings["isolation.level"]; strings.ToLower(level) {
	case "", "read_committed":
		return client.ReadCommitted, nil
	case "read_uncommitted":
		return client.ReadUncommitted, nil
	default:
		return 0, fmt.Errorf("%s: isolation.level must be read_committed or read_uncommitted, not %q", s.Config, level)
	}
}

// plan returns what to read of each topic, and notes what cannot be read.
func (r *reader) plan(ctx context.Context) (all []client.TopicRanges, err error) {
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
	all = make([]client.TopicRanges, len(r.topics))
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
				all[i] = r.planTopic(ctx, topic, partitions, isolation, from)
			}
		}
		if missing == nil {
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

func (r *reader) planTopic(
	ctx context.Context, topic kadm.TopicDetail, partitions []int32, isolation client.Isolation, from int64,
) client.TopicRanges {
	reader := r.NewReader(topic, isolation)
	bounds := reader.Bounds(ctx, partitions, r.what.Since, r.timeout)
	ranges := map[int32]client.Range{}
	for _, p := range partitions {
		b := bounds[p]
		if b.Err != nil {
			r.unread = errors.Join(r.unread, &client.PartitionError{
				TopicPartition: client.TopicPartition{Topic: topic.Topic, Partition: p}, Offset: -1, Err: b.Err})
			continue
		}
		end := b.End
		if isolation == client.ReadCommitted {
			end = b.Stable
		}
		first := max(b.Since, min(from, b.End))
		if from == endOffset {
			first = end
		}
		ranges[p] = client.Range{From: first, To: max(first, end)}
		if held := max(first, end); held < b.End {
			r.held = append(r.held, fmt.Sprintf("partition %d of topic %s: an open transaction at offset %d holds "+
				"back up to %s; isolation.level=read_uncommitted in the --command-config file reads them",
				p, topic.Topic, b.Stable, quantity.Of(b.End-held, "record")))
		}
	}
	return client.TopicRanges{Reader: reader, Ranges: ranges}
}

func (r *reader) warnHeldBack() {
	for _, text := range r.held {
		r.warn("%s", text)
	}
	r.held = nil
}
