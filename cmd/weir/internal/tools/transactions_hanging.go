package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"weir/client"
	"weir/protocol"
)

// openTxn is a transaction that is open in a partition.
type openTxn struct {
	client.TopicPartition
	client.Producer
}

// findHanging looks for transactions that are open in a partition, but not at their coordinators.
func (t *txnTool) findHanging(ctx context.Context) error {
	if !t.args["topic"].Given() && !t.args["broker-id"].Given() {
		return errors.New("The `find-hanging` command requires either --topic or --broker-id to limit the scope of " +
			"the search")
	}
	if t.args["partition"].Given() && !t.args["topic"].Given() {
		return errors.New("The --partition argument requires --topic to be provided")
	}
	partitions, err := t.toSearch(ctx)
	if err != nil {
		return err
	}
	old, err := t.oldTransactions(ctx, partitions)
	if err != nil {
		return err
	}
	hanging, err := t.unknownToCoordinator(ctx, old)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, h := range hanging {
		rows = append(rows, []string{h.Topic, strconv.Itoa(int(h.Partition)), strconv.FormatInt(h.ProducerID, 10),
			strconv.Itoa(int(h.ProducerEpoch)),
			strconv.Itoa(int(max(h.CoordinatorEpoch, -1))), strconv.FormatInt(h.CurrentTxnStartOffset, 10),
			strconv.FormatInt(h.LastTimestamp, 10),
			strconv.Itoa(int(time.Since(time.UnixMilli(h.LastTimestamp)).Minutes()))})
	}
	t.printTable([]string{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch", "StartOffset",
		"LastTimestamp", "Duration(min)"}, rows)
	return nil
}

// toSearch returns the partitions that the options name.
func (t *txnTool) toSearch(ctx context.Context) ([]client.TopicPartition, error) {
	if t.args["partition"].Given() {
		return []client.TopicPartition{t.partition()}, nil
	}
	names := []string{t.args["topic"].Text()}
	if !t.args["topic"].Given() {
		topics, err := t.kafka.Topics(ctx)
		if err != nil {
			return nil, because("Failed to list topics", err)
		}
		names = nil
		for _, topic := range topics {
			names = append(names, *topic.Topic)
		}
	}
	var all []client.TopicPartition
	for some := range slices.Chunk(names, 500) {
		topics, err := t.kafka.DescribeTopics(ctx, some, 2000)
		if err != nil {
			return nil, because(fmt.Sprintf("Failed to describe %d topics", len(some)), err)
		}
		broker := t.args["broker-id"]
		for _, topic := range topics {
			for _, p := range topic.Partitions {
				if !broker.Given() || slices.Contains(p.Replicas, int32(broker.Int())) {
					all = append(all, client.TopicPartition{Topic: topic.Name, Partition: p.Partition})
				}
			}
		}
	}
	return all, nil
}

// oldTransactions returns the transactions that are open for longer than --max-transaction-timeout.
func (t *txnTool) oldTransactions(ctx context.Context, partitions []client.TopicPartition) ([]openTxn, error) {
	var broker *int32
	if a := t.args["broker-id"]; a.Given() {
		id := int32(a.Int())
		broker = &id
	}
	longest := time.Duration(t.args["max-transaction-timeout"].Int()) * time.Minute
	producers, err := t.kafka.DescribeProducers(ctx, partitions, broker)
	if err != nil {
		on := "Optional.empty"
		if broker != nil {
			on = fmt.Sprintf("Optional[%d]", *broker)
		}
		return nil, because(fmt.Sprintf("Failed to describe producers for %d partitions on broker %s",
			len(partitions), on), err)
	}
	var all []openTxn
	for _, p := range partitions {
		for _, r := range producers[p] {
			if r.CurrentTxnStartOffset >= 0 && time.Since(time.UnixMilli(r.LastTimestamp)) > longest {
				all = append(all, openTxn{p, r})
			}
		}
	}
	return all, nil
}

// unknownToCoordinator returns the transactions whose coordinators do not know that the partition
// is part of them.
func (t *txnTool) unknownToCoordinator(ctx context.Context, open []openTxn) ([]openTxn, error) {
	if len(open) == 0 {
		return nil, nil
	}
	f := client.TransactionFilter{Duration: -1}
	for _, o := range open {
		if !slices.Contains(f.Producers, o.ProducerID) {
			f.Producers = append(f.Producers, o.ProducerID)
		}
	}
	listed, err := t.kafka.ListTransactions(ctx, f)
	if err != nil {
		return nil, because(fmt.Sprintf("Failed to list transactions for %d producers", len(f.Producers)), err)
	}
	known := map[int64][]client.TopicPartition{}
	for _, l := range listed {
		d, err := t.kafka.DescribeTransaction(ctx, l.ID)
		if client.Is(err, protocol.TransactionalIDNotFound) {
			continue
		}
		if err != nil {
			return nil, because(fmt.Sprintf("Failed to describe %d transactions", len(listed)), err)
		}
		known[l.Producer] = d.Partitions
	}
	return slices.DeleteFunc(open, func(o openTxn) bool {
		return slices.Contains(known[o.ProducerID], o.TopicPartition)
	}), nil
}
