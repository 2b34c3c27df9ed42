package console

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"weir/client/fetch"
)

// livePosition is how far a live page has got. The page keeps it, so it outlasts the console's process. With
// thousands of partitions it is too long for an address.
type livePosition struct {
	topicID string
	places  []livePlace // by partition; further partitions are new, and are read from offset 0
}

type livePlace struct {
	next  int64 // -1 if the partition's end has never been known
	epoch int32 // the leader epoch whose log has next, or -1
}

func liveTopicID(t kadm.TopicDetail) string { return hex.EncodeToString(t.ID[:]) }

// String returns the topic's id and each partition's OFFSET:EPOCH, separated by dots.
func (p livePosition) String() string {
	text := []byte(p.topicID)
	for _, at := range p.places {
		text = strconv.AppendInt(append(text, '.'), at.next, 10)
		text = strconv.AppendInt(append(text, ':'), int64(at.epoch), 10)
	}
	return string(text)
}

func parseLivePosition(text string) (p livePosition, err error) {
	errInvalid := invalid("The position of the live page is invalid. Load the page again.")
	id, places, _ := strings.Cut(text, ".")
	if len(id) != hex.EncodedLen(len(kadm.TopicID{})) {
		return p, errInvalid
	}
	p.topicID = id
	for place := range strings.SplitSeq(places, ".") {
		first, second, _ := strings.Cut(place, ":")
		next, nextErr := strconv.ParseInt(first, 10, 64)
		epoch, epochErr := strconv.ParseInt(second, 10, 32)
		if nextErr != nil || epochErr != nil {
			return p, errInvalid
		}
		p.places = append(p.places, livePlace{next, int32(epoch)})
	}
	return p, nil
}

// liveBounds returns the bounds of one partition, or of all for -1.
func (c *recordReader) liveBounds(ctx context.Context, t kadm.TopicDetail, partition int32) map[int32]fetch.Bounds {
	if partition < 0 {
		return c.bounds(ctx, t, time.Time{})
	}
	return fetch.NewReader(c.Client, t, fetch.ReadMarked).Bounds(ctx, []int32{partition}, time.Time{}, 0)
}

// liveEnd returns the position of a page that is opened now.
func (c *recordReader) liveEnd(ctx context.Context, t kadm.TopicDetail, partition int32) livePosition {
	p := livePosition{liveTopicID(t), slices.Repeat([]livePlace{{-1, -1}}, len(t.Partitions))}
	for number, b := range c.liveBounds(ctx, t, partition) {
		if b.Err == nil && int(number) < len(p.places) {
			p.places[number] = livePlace{b.End, t.Partitions[number].LeaderEpoch}
		}
	}
	return p
}

// locate moves the position into the logs as they are now. It returns a cursor for each partition with new records,
// and a sentence for each that cannot be read. Those keep their places.
func (f *follower) locate(ctx context.Context, t kadm.TopicDetail, gaps *liveGaps) (behind []*cursor, problems []string) {
	for len(f.at.places) < len(t.Partitions) {
		f.at.places = append(f.at.places, livePlace{0, -1})
	}
	epochEnds := f.endsOfEpochs(ctx, t)
	bounds := f.liveBounds(ctx, t, f.query.partition)
	for number := range int32(len(t.Partitions)) {
		b, isSelected := bounds[number]
		if !isSelected {
			continue
		}
		at, intact := &f.at.places[number], b.End
		epochEnd, hasNewLeader := epochEnds[number]
		if err := cmp.Or(b.Err, epochEnd.Err); err != nil {
			problems = append(problems, sentence(fmt.Sprintf("partition %d: %v", number, err)))
			continue
		}
		if hasNewLeader && epochEnd.EndOffset >= 0 {
			intact = min(intact, epochEnd.EndOffset)
		}
		if at.next < 0 {
			gaps.unplaced.add(number, b.Start, b.End)
			at.next = b.End
		} else if at.next > intact {
			gaps.truncated.add(number, intact, at.next)
			f.marks.forget(func(id rowID) bool { return id.partition == number && id.offset >= intact })
			at.next = intact
		}
		gaps.deleted.add(number, at.next, b.Start)
		at.next, at.epoch = max(at.next, b.Start), max(at.epoch, t.Partitions[number].LeaderEpoch)
		f.marks.noteBounds(number, b)
		if at.next < b.End {
			behind = append(behind, &cursor{partition: number, start: b.Start, end: b.End, next: at.next})
		}
	}
	return behind, problems
}

// endsOfEpochs returns, for each partition with a new leader, up to where its log is the one that was read. After
// an unclean election, other records can have the offsets that the position has passed.
func (f *follower) endsOfEpochs(ctx context.Context, t kadm.TopicDetail) map[int32]kadm.OffsetForLeaderEpoch {
	var request kadm.OffsetForLeaderEpochRequest
	for number, at := range f.at.places {
		if d := t.Partitions[int32(number)]; at.epoch >= 0 && d.LeaderEpoch > at.epoch && d.Leader >= 0 {
			request.Add(t.Topic, d.Partition, at.epoch)
		}
	}
	if request == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, searchTime) // the other partitions wait
	defer cancel()
	found, err := f.admin.OffsetForLeaderEpoch(ctx, request)
	ends := map[int32]kadm.OffsetForLeaderEpoch{}
	for number := range request[t.Topic] {
		end, ok := found[t.Topic][number]
		if !ok {
			end.Err = cmp.Or[error](err, kerr.LeaderNotAvailable)
		}
		ends[number] = end
	}
	return ends
}

// liveGaps has the offsets that a position has jumped over in one round, by cause.
type liveGaps struct{ unplaced, truncated, deleted, skipped liveGap }

// liveGap has ranges of offsets in different partitions. It names only the first.
type liveGap struct {
	named      []string
	partitions int
	offsets    int64
}

// add adds the offsets [from, to), if there are any.
func (g *liveGap) add(partition int32, from, to int64) {
	const mostNamed = 3
	if from >= to {
		return
	}
	if g.partitions++; g.partitions <= mostNamed {
		g.named = append(g.named, fmt.Sprintf("partition %d, offsets %d to %d", partition, from, to-1))
	}
	g.offsets += to - from
}

func (g *liveGaps) sentences() (all []string) {
	describe := func(gap liveGap, format string) {
		if more := gap.partitions - len(gap.named); more > 0 {
			gap.named = append(gap.named, "and "+plural(more, "more partition"))
		}
		if gap.partitions > 0 { // transaction markers and compaction make records fewer than offsets
			all = append(all, fmt.Sprintf(format, plural(gap.offsets, "record"))+": "+strings.Join(gap.named, "; ")+".")
		}
	}
	describe(g.unplaced, "Up to %s not shown, from partitions that could not be read when this list began")
	describe(g.truncated, "Up to %s removed by a reset or truncation of the log, though this list may have shown them")
	describe(g.deleted, "Up to %s deleted before this list could show them")
	describe(g.skipped, "Up to %s skipped, because more arrived than this page can show")
	return all
}
