package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/protocol"
)

// transactionFindings returns a finding for each topic in which an old transaction has records.
func (x *deriver) transactionFindings(ctx context.Context, brokers []Node) (all []findings.Finding) {
	lists, err := askInStep(ctx, x.c, x.Timeout, brokers, x.oldTransactionsAt)
	x.gap("transactions", err)
	open := slices.Concat(lists...)
	var partitions []TopicPartition
	for _, t := range open {
		partitions = append(partitions, t.Partitions...)
	}
	producers := x.producers(ctx, partitions)
	for _, t := range open {
		reported := ""
		for _, p := range t.Partitions {
			i := slices.IndexFunc(producers[p], func(active Producer) bool {
				return active.ProducerID == t.Producer && active.CurrentTxnStartOffset >= 0
			})
			if i < 0 || p.Topic == reported {
				continue
			}
			reported = p.Topic
			held := findings.Transaction{Partition: findings.Partition{Topic: p.Topic, Index: p.Partition},
				ProducerID: t.Producer, First: producers[p][i].CurrentTxnStartOffset}
			all = append(all, findings.HeldBack(held, findings.Producer{TransactionalID: t.ID},
				time.Since(time.UnixMilli(t.Started)), findings.Client{}))
		}
	}
	return all
}

// oldTransactionsAt returns a coordinator's transactions that have been open for x.Stall, with their
// sorted partitions. Since Kafka 3.8 the broker's clock must agree with ours on that. The result is
// valid also with an error.
func (x *deriver) oldTransactionsAt(ctx context.Context, id int32) (all []Transaction, err error) {
	list := kmsg.NewPtrListTransactionsRequest()
	list.StateFilters, list.DurationFilterMillis = []string{"Ongoing"}, x.Stall.Milliseconds()
	resp, err := x.c.Broker(int(id)).RetriableRequest(ctx, list)
	if err != nil && Is(permanent(err), protocol.UnsupportedVersion) {
		return nil, errors.New("listing them needs Kafka 3.0 or newer")
	} else if err != nil {
		return nil, err
	}
	listed := resp.(*kmsg.ListTransactionsResponse)
	if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
		return nil, err
	}
	states, partial := limitPerBroker(listed.TransactionStates)
	// The list omits what the user may not describe. A name that no ACL has shows whether that can happen.
	describe := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{rand.Text()}}
	for _, t := range states {
		describe.TransactionalIDs = append(describe.TransactionalIDs, t.TransactionalID)
	}
	if resp, err = x.c.Broker(int(id)).RetriableRequest(ctx, describe); err != nil {
		return nil, err
	}
	for _, d := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
		switch {
		case d.ErrorCode == kerr.TransactionalIDAuthorizationFailed.Code:
			err = errors.New("the user is not authorized to describe all transactional ids")
		case d.TransactionalID == describe.TransactionalIDs[0]:
		case d.ErrorCode != 0:
			err = fmt.Errorf("transactional id %q: %w", d.TransactionalID, kerr.ErrorForCode(d.ErrorCode))
		case d.State == "Ongoing" && d.StartTimestamp >= 0 && time.Since(time.UnixMilli(d.StartTimestamp)) >= x.Stall:
			t := Transaction{ID: d.TransactionalID, Producer: d.ProducerID, Started: d.StartTimestamp}
			if len(d.Topics) == 0 {
				err = fmt.Errorf("the user is not authorized to describe the topics of the open transaction %q", t.ID)
			}
			for _, topic := range d.Topics {
				if topic.Topic != offsetsTopic && (x.Topic == "" || topic.Topic == x.Topic) {
					t.Partitions = appendPartitions(t.Partitions, topic.Topic, topic.Partitions)
				}
			}
			SortPartitions(t.Partitions)
			all = append(all, t)
		}
	}
	if partial != nil {
		err = joinInLine(err, partial)
	}
	return all, err
}

// producers is DescribeProducers that continues after errors.
func (x *deriver) producers(ctx context.Context, partitions []TopicPartition) map[TopicPartition][]Producer {
	const what = "the partitions of open transactions, which need the Read permission"
	if partitions = x.limitPartitions(what, partitions); len(partitions) == 0 {
		return nil
	}
	shards, err := inStep(ctx, x.c, x.Timeout, func(ctx context.Context) ([]kgo.ResponseShard, error) {
		req := kmsg.NewPtrDescribeProducersRequest()
		for topic, ids := range ByTopic(partitions) {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: ids})
		}
		return x.c.Client.RequestSharded(ctx, req), nil
	})
	x.gap(what, err)
	all := map[TopicPartition][]Producer{}
	for _, shard := range shards {
		if x.gap(what, shard.Err); shard.Err != nil {
			continue
		}
		for _, t := range shard.Resp.(*kmsg.DescribeProducersResponse).Topics {
			for _, r := range t.Partitions {
				p := TopicPartition{t.Topic, r.Partition}
				if all[p] = r.ActiveProducers; r.ErrorCode != 0 {
					x.gap(what, fmt.Errorf("partition %q: %w", p, kerr.ErrorForCode(r.ErrorCode)))
				}
			}
		}
	}
	return all
}
