package export

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// transactionTopic is the topic to which transactions write.
var transactionTopic = kadm.TopicsSet{"transactions": nil}

// fencePayers lets Kafka abort the open transactions, which Weir does at its start.
func (x bed) fencePayers() {
	x.Helper()
	x.awaitInSync()
	for _, id := range append([]string{"open"}, payers...) {
		x.writeLostMarkers(x.awaitNotPreparing(id))
		x.await("a new epoch of "+id, func(*kadm.Client) bool {
			c := x.connect(kgo.TransactionalID(id))
			defer c.Close()
			_, _, err := c.ProducerID(x.limit())
			return err == nil
		})
	}
}

// awaitNotPreparing returns the transaction of an id when its coordinator has no markers to send.
func (x bed) awaitNotPreparing(id string) (txn kadm.DescribedTransaction) {
	x.Helper()
	x.await("the markers of "+id, func(a *kadm.Client) bool {
		described, err := a.DescribeTransactions(x.limit(), id)
		txn = described[id]
		return err == nil && txn.Err == nil && !strings.HasPrefix(txn.State, "Prepare")
	})
	return txn
}

// writeLostMarkers writes the coordinator's decision to partitions in which a completed transaction
// is still open. Kafka 4.4 drops the marker for a partition without a leader, as if the partition
// were deleted (KAFKA-20734). After a kill, partitions have no leader for a moment.
func (x bed) writeLostMarkers(txn kadm.DescribedTransaction) {
	x.Helper()
	if !strings.HasPrefix(txn.State, "Complete") {
		return
	}
	x.await("the lost markers of "+txn.TxnID, func(a *kadm.Client) bool {
		producers, err := a.DescribeProducers(x.limit(), transactionTopic)
		ended := err == nil
		producers.EachPartition(func(p kadm.DescribedProducersPartition) {
			ended = ended && p.Err == nil
			producer, known := p.ActiveProducers[txn.ProducerID]
			if known && producer.CurrentTxnStartOffset >= 0 {
				ended = false
				x.writeMarker(a, txn, producer)
			}
		})
		return ended
	})
}

// writeMarker ends a transaction in the partition of a producer's state. The caller checks whether
// the transaction has ended.
func (x bed) writeMarker(a *kadm.Client, txn kadm.DescribedTransaction, in kadm.DescribedProducer) {
	_, err := a.WriteTxnMarkers(x.limit(), kadm.TxnMarkers{
		ProducerID:       txn.ProducerID,
		ProducerEpoch:    txn.ProducerEpoch,
		Commit:           txn.State == "CompleteCommit",
		CoordinatorEpoch: max(in.CoordinatorEpoch, 0),
		Topics:           kadm.TopicsSet{in.Topic: {in.Partition: {}}},
	})
	x.Logf("Kafka lost the marker %s of %s in partition %d; writing it gives the error %v",
		txn.State, txn.TxnID, in.Partition, err)
}

// describeSettled is like describe, after all transactions have ended. It leaves out their markers,
// which each broker writes at its own time.
func (x bed) describeSettled() []string {
	x.Helper()
	defer func() {
		if x.Failed() {
			x.logTransactions()
		}
	}()
	x.await("the end of all transactions", func(a *kadm.Client) bool {
		ends, err := a.ListEndOffsets(x.limit(), "transactions")
		stable, failed := a.ListCommittedOffsets(x.limit(), "transactions")
		all := errors.Join(err, failed, ends.Error(), stable.Error()) == nil
		ends.Each(func(end kadm.ListedOffset) {
			at, _ := stable.Lookup(end.Topic, end.Partition)
			all = all && at.Offset == end.Offset
		})
		return all
	})
	return slices.DeleteFunc(x.describe(), func(line string) bool {
		return strings.Contains(line, ", control true") || strings.Contains(line, " ends at ")
	})
}

// logTransactions shows what the coordinator and the partitions know of transactions, and what the
// broker has logged about them.
func (x bed) logTransactions() {
	a := kadm.NewClient(x.connect())
	described, err := a.DescribeTransactions(x.limit())
	x.Logf("transactions: %+v, %v", described, err)
	producers, err := a.DescribeProducers(x.limit(), transactionTopic)
	x.Logf("producers: %+v, %v", producers, err)
	log := x.broker.Log()
	x.Logf("%.20000s", strings.Join(transactionLine.FindAllString(log, -1), "\n"))
}

var transactionLine = regexp.MustCompile(`(?m)^.*(?:ERROR|Exception|[Mm]arker).*$`)

// awaitCoordinators waits until each partition of __consumer_offsets has a coordinator that has
// loaded its groups. Until then, Kafka's list of groups lacks those groups, without an error.
func (x bed) awaitCoordinators() {
	x.Helper()
	const partitions = 50
	var groups []string
	for i := range rune(partitions) {
		groups = append(groups, string('A'+i)) // the hash of a single character is its code
	}
	x.await("the coordinators of all groups", func(a *kadm.Client) bool {
		offsets := a.FetchManyOffsets(x.limit(), groups...)
		return len(offsets) == partitions && offsets.Error() == nil
	})
}
