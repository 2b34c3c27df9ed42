package commands

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client/fetch"
	"weir/internal/text/quantity"
)

// Offsets with a meaning, as in Kafka's protocol.
const (
	endOffset   = -1
	startOffset = -2
)

// parseOffset reads an offset from the command line: a number, or start or end. Kafka's words for
// these two work too.
func parseOffset(text string) (int64, error) {
	switch text {
	case "start", "earliest", "beginning":
		return startOffset, nil
	case "end", "latest":
		return endOffset, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("invalid offset %q: use a number, start or end", text)
	}
	return n, nil
}

// partitionsOf returns a topic and the ids of its partitions in order. If chosen has any, it returns
// only these, after checking that they exist.
func (s *Session) partitionsOf(
	ctx context.Context, topic string, chosen []int32,
) (kadm.TopicDetail, []int32, error) {
	t, err := s.find(ctx, topic)
	if err != nil {
		return t, nil, err
	}
	var missing []error
	for _, p := range chosen {
		if _, ok := t.Partitions[p]; !ok {
			missing = append(missing, fmt.Errorf("topic %s has no partition %d: it has %s, numbered from 0", topic, p,
				quantity.Of(len(t.Partitions), "partition")))
		}
	}
	if len(chosen) > 0 {
		return t, slices.Compact(slices.Sorted(slices.Values(chosen))), errors.Join(missing...)
	}
	return t, slices.Sorted(maps.Keys(t.Partitions)), nil
}

// allBounds returns the offsets of partitions, or an error if those of one are unknown after wait.
func (s *Session) allBounds(
	ctx context.Context, t kadm.TopicDetail, partitions []int32, since time.Time, wait time.Duration,
) (map[int32]fetch.Bounds, error) {
	bounds := fetch.NewReader(s.Client, t, fetch.ReadUncommitted).Bounds(ctx, partitions, since, wait)
	for _, p := range partitions {
		if err := bounds[p].Err; err != nil {
			return nil, fmt.Errorf("partition %d of topic %s: %w", p, t.Topic, err)
		}
	}
	return bounds, nil
}

// PartitionNames returns the ids of the partitions of a topic that begin with a prefix, for
// completion. The prefix can be a list, whose last id is completed.
func (s *Session) PartitionNames(ctx context.Context, topic, prefix string) []string {
	_, ids, err := s.partitionsOf(ctx, topic, nil)
	if err != nil {
		return nil
	}
	list := prefix[:strings.LastIndex(prefix, ",")+1]
	var names []string
	for _, id := range ids {
		if name := list + strconv.Itoa(int(id)); strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	return names
}
