package source

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// EpochsOf says for which partition Epochs returns the leader epochs.
type EpochsOf struct {
	TopicPartition
	Current int32 // the leader epoch in the metadata
	First   int64 // the first offset
}

// Epochs returns the leader epochs of the records in each partition, and the first offset of each
// epoch, in rising order. An element is nil if the source does not say. The error wraps
// ErrUnsupported if the source is older than Kafka 2.1.
//
// A broker only says where the records up to an epoch end. That is also where the next epoch
// begins, so Epochs asks for one epoch after the other, beginning with the current one.
func (c *Client) Epochs(ctx context.Context, all []EpochsOf) ([][]partition.EpochStart, error) {
	s := epochSearch{results: make([][]partition.EpochStart, len(all))}
	for i, p := range all {
		if p.Current >= 0 {
			s.asked = append(s.asked, epochQuestion{index: i, of: p, epoch: p.Current, known: -1})
		}
	}
	if len(s.asked) == 0 && len(all) > 0 {
		return s.results, ErrUnsupported
	}
	for round := 0; len(s.asked) > 0; round++ {
		if round == maxEpochs {
			s.skipOldest()
			break
		}
		ends, err := c.epochEnds(ctx, s.asked)
		if err != nil {
			return s.results, err
		}
		s.addEnds(ends)
	}
	for _, r := range s.results {
		slices.Reverse(r)
	}
	return s.results, nil
}

// maxEpochs limits how many epochs of a partition Epochs asks for. A partition has more only if
// leaders have changed every day for months.
const maxEpochs = 64

// skipOldest treats all records as those of epoch 0 whose epoch is still unknown. That is enough
// for consumers: they only ask where the records of an epoch end at the latest.
func (s *epochSearch) skipOldest() {
	for _, q := range s.asked {
		s.addStart(&epochQuestion{index: q.index, of: q.of, known: 0}, q.of.First)
	}
}

// epochQuestion asks where the records up to an epoch end.
type epochQuestion struct {
	index int
	of    EpochsOf
	epoch int32
	known int32 // the next higher epoch with records, whose start is unknown; -1 at first
}

// epochSearch collects the epochs of partitions, the newest first.
type epochSearch struct {
	results [][]partition.EpochStart
	asked   []epochQuestion
}

// addEnds adds what the brokers have answered, and asks for the epochs before.
func (s *epochSearch) addEnds(ends []partition.EpochEnd) {
	next := s.asked[:0]
	for i, q := range s.asked {
		e := ends[i]
		if e.Epoch > q.epoch || e.Epoch < 0 && q.known < 0 {
			continue // the source does not know the epochs
		}
		if q.known >= 0 && !s.addStart(&q, e.End) {
			continue
		}
		if e.Epoch == 0 {
			s.addStart(&epochQuestion{index: q.index, of: q.of, known: 0}, q.of.First)
			continue
		}
		next = append(next, epochQuestion{index: q.index, of: q.of, epoch: e.Epoch - 1, known: e.Epoch})
	}
	s.asked = next
}

// addStart adds the start of the known epoch. It returns false if there are no records before. If
// the source has no records of an epoch that it was asked for, the start is that of the epoch
// after.
func (s *epochSearch) addStart(q *epochQuestion, start int64) (more bool) {
	r := &s.results[q.index]
	if n := len(*r); n > 0 && start >= (*r)[n-1].Start {
		return false
	}
	start = max(start, q.of.First)
	*r = append(*r, partition.EpochStart{Epoch: q.known, Start: start})
	return start > q.of.First
}

// epochEnds returns for each question the largest epoch with records that is not above the asked
// one, and where its records end. Both are -1 if the source does not know.
func (c *Client) epochEnds(ctx context.Context, asked []epochQuestion) ([]partition.EpochEnd, error) {
	all := make([]TopicPartition, len(asked))
	for i := range asked {
		all[i] = asked[i].of.TopicPartition
	}
	unknown := partition.EpochEnd{Epoch: -1, End: -1}
	return askLeaders(ctx, c, &question[partition.EpochEnd]{
		name:       "OffsetForLeaderEpoch",
		partitions: all,
		newRequest: func(which []int) kmsg.Request { return newEpochRequest(asked, which) },
		read: func(resp kmsg.Response, answer func(TopicPartition, protocol.Code, partition.EpochEnd)) {
			r := resp.(*kmsg.OffsetForLeaderEpochResponse)
			for i := range r.Topics {
				t := &r.Topics[i]
				for j := range t.Partitions {
					part := &t.Partitions[j]
					end := partition.EpochEnd{Epoch: part.LeaderEpoch, End: part.EndOffset}
					code := protocol.Code(part.ErrorCode)
					if code != protocol.None {
						end = unknown
					}
					answer(TopicPartition{t.Topic, part.Partition}, code, end)
				}
			}
		},
		failure: func(protocol.Code) partition.EpochEnd { return unknown },
	})
}

func newEpochRequest(asked []epochQuestion, which []int) *kmsg.OffsetForLeaderEpochRequest {
	q := kmsg.NewPtrOffsetForLeaderEpochRequest()
	q.ReplicaID = -1
	for _, i := range which {
		n := len(q.Topics)
		if n == 0 || q.Topics[n-1].Topic != asked[i].of.Topic {
			t := kmsg.NewOffsetForLeaderEpochRequestTopic()
			t.Topic = asked[i].of.Topic
			q.Topics = append(q.Topics, t)
			n++
		}
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.Partition = asked[i].of.Partition
		p.LeaderEpoch = asked[i].epoch
		q.Topics[n-1].Partitions = append(q.Topics[n-1].Partitions, p)
	}
	return q
}
