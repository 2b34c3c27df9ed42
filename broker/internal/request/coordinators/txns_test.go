package coordinators

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

type txnProducer struct {
	id    int64
	epoch int16
}

func (x *bed) init(id string) txnProducer { return x.initFor(id, 60_000) }

// initFor starts a producer whose transactions time out after timeoutMs.
func (x *bed) initFor(id string, timeoutMs int32) txnProducer {
	x.t.Helper()
	f := kmsg.NewPtrFindCoordinatorRequest()
	f.CoordinatorType, f.CoordinatorKeys = 1, []string{id}
	x.ok("coordinator", ask[*kmsg.FindCoordinatorResponse](x, 4, f).Coordinators[0].ErrorCode)
	q := kmsg.NewPtrInitProducerIDRequest()
	q.TransactionalID, q.TransactionTimeoutMillis = &id, timeoutMs
	r := ask[*kmsg.InitProducerIDResponse](x, 5, q)
	for r.ErrorCode == int16(protocol.ConcurrentTransactions) {
		r = ask[*kmsg.InitProducerIDResponse](x, 5, q)
	}
	x.ok("init", r.ErrorCode)
	return txnProducer{r.ProducerID, r.ProducerEpoch}
}

// add adds a partition to the transaction, as clients of version 1 do.
func (x *bed) add(id string, p txnProducer, topic string) {
	x.t.Helper()
	q := kmsg.NewPtrAddPartitionsToTxnRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch = id, p.id, p.epoch
	q.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	for {
		code := ask[*kmsg.AddPartitionsToTxnResponse](x, 3, q).Topics[0].Partitions[0].ErrorCode
		if code != int16(protocol.ConcurrentTransactions) {
			x.ok("add", code)
			return
		}
	}
}

// produce writes one record in a transaction. With version 12 the broker adds the partition to it.
// Like a client, produce tries again while the markers of the previous transaction are written.
func (x *bed) produce(version int16, id string, p txnProducer, topic, value string, sequence int32) protocol.Code {
	x.t.Helper()
	q := kmsg.NewPtrProduceRequest()
	q.TransactionID, q.Acks, q.TimeoutMillis = &id, -1, 10_000
	b := record.Builder{HasProducer: true, Transactional: true, ProducerID: p.id, ProducerEpoch: p.epoch, BaseSequence: sequence}
	b.Add(1, nil, []byte(value))
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.AppendTo(nil)}}}}
	for {
		code := protocol.Code(ask[*kmsg.ProduceResponse](x, version, q).Topics[0].Partitions[0].ErrorCode)
		// Before version 12, the error for this case is NOT_ENOUGH_REPLICAS.
		if code != protocol.ConcurrentTransactions && code != protocol.NotEnoughReplicas {
			return code
		}
	}
}

func (x *bed) end(version int16, id string, p txnProducer, commit bool) txnProducer {
	x.t.Helper()
	q := kmsg.NewPtrEndTxnRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Commit = id, p.id, p.epoch, commit
	r := ask[*kmsg.EndTxnResponse](x, version, q)
	x.ok("end", r.ErrorCode)
	if version >= 5 {
		return txnProducer{r.ProducerID, r.ProducerEpoch}
	}
	return p
}

func (x *bed) commitOffset(version int16, id, group string, p txnProducer, offset int64) protocol.Code {
	x.t.Helper()
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID, q.Group, q.ProducerID, q.ProducerEpoch, q.Generation = id, group, p.id, p.epoch, -1
	part := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	part.Offset = offset
	q.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{part}}}
	return protocol.Code(ask[*kmsg.TxnOffsetCommitResponse](x, version, q).Topics[0].Partitions[0].ErrorCode)
}

// offset returns the committed offset of a group. With stable it waits for transactions to end.
func (x *bed) offset(group string, stable bool) int64 {
	x.t.Helper()
	f := kmsg.NewPtrFindCoordinatorRequest()
	f.CoordinatorKeys = []string{group}
	x.ok("coordinator", ask[*kmsg.FindCoordinatorResponse](x, 4, f).Coordinators[0].ErrorCode)
	q := kmsg.NewPtrOffsetFetchRequest()
	q.RequireStable = stable
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}
	q.Groups = append(q.Groups, g)
	for {
		r := ask[*kmsg.OffsetFetchResponse](x, 9, q).Groups[0]
		x.ok("offsets", r.ErrorCode)
		p := r.Topics[0].Partitions[0]
		if p.ErrorCode == int16(protocol.UnstableOffsetCommit) && stable {
			continue
		}
		x.ok("offset", p.ErrorCode)
		return p.Offset
	}
}

// stable returns the last stable offset and the end offset.
func (x *bed) stable(topic string) (lso, end int64) {
	x.t.Helper()
	ask := func(isolation int8) int64 {
		q := kmsg.NewPtrListOffsetsRequest()
		q.ReplicaID, q.IsolationLevel = -1, isolation
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = -1
		q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		r := ask[*kmsg.ListOffsetsResponse](x, 7, q).Topics[0].Partitions[0]
		x.ok("list", r.ErrorCode)
		return r.Offset
	}
	return ask(1), ask(0)
}

// settled waits until no transaction is open in a topic, and returns its end offset.
func (x *bed) settled(topic string) (end int64) {
	x.t.Helper()
	for {
		if lso, end := x.stable(topic); lso == end {
			return end
		}
	}
}

// committed returns the values of the committed records.
func (x *bed) committed(topic string) (values []string) {
	x.t.Helper()
	q := kmsg.NewPtrFetchRequest()
	q.ReplicaID, q.MaxBytes, q.IsolationLevel, q.SessionEpoch = -1, 1<<20, 1, -1
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes, p.CurrentLeaderEpoch = 1<<20, -1
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	r := ask[*kmsg.FetchResponse](x, 12, q).Topics[0].Partitions[0]
	x.ok("fetch", r.ErrorCode)
	aborted := map[int64][]int64{}
	for _, a := range r.AbortedTransactions {
		aborted[a.ProducerID] = append(aborted[a.ProducerID], a.FirstOffset)
	}
	skip := map[int64]bool{}
	for run := r.RecordBatches; len(run) > 0; {
		b, rest, err := record.Next(run)
		if err != nil {
			x.t.Fatal(err)
		}
		run = rest
		if first := aborted[b.ProducerID()]; len(first) > 0 && first[0] <= b.BaseOffset() {
			skip[b.ProducerID()], aborted[b.ProducerID()] = true, first[1:]
		}
		if b.Control() {
			delete(skip, b.ProducerID())
			continue
		}
		if skip[b.ProducerID()] {
			continue
		}
		if err := record.Records(b, func(r *record.Record) bool {
			values = append(values, string(r.Value))
			return true
		}); err != nil {
			x.t.Fatal(err)
		}
	}
	return values
}

// Transactions of both versions survive a kill between two transactions and within one.
func TestTransactions(t *testing.T) {
	x := newBed(t)
	x.createTopic("t", 1)
	x.offset("g", false)
	p := x.init("one")
	x.add("one", p, "t")
	if code := x.produce(11, "one", p, "t", "a", 0); code != protocol.None {
		t.Fatal(code)
	}
	x.end(4, "one", p, true)
	x.add("one", p, "t")
	if code := x.produce(11, "one", p, "t", "not b", 1); code != protocol.None {
		t.Fatal(code)
	}
	x.end(4, "one", p, false)
	if code := x.produce(11, "one", p, "t", "outside", 2); code != protocol.TransactionAbortable {
		t.Errorf("outside of a transaction: %v", code)
	}

	two := x.init("two")
	for i, commit := range []bool{true, false, true} {
		if code := x.produce(12, "two", two, "t", []string{"c", "not d", "e"}[i], 0); code != protocol.None {
			t.Fatal(i, code)
		}
		if code := x.commitOffset(5, "two", "g", two, int64(10*i+1)); code != protocol.None {
			t.Fatal(i, code)
		}
		next := x.end(5, "two", two, commit)
		if next.id != two.id || next.epoch != two.epoch+1 {
			t.Errorf("after %v: %v", two, next)
		}
		if code := x.produce(12, "two", two, "t", "late", 1); code != protocol.InvalidProducerEpoch {
			t.Errorf("a late record: %v", code)
		}
		two = next
	}
	x.settled("t")
	want := []string{"a", "c", "e"}
	if got := x.committed("t"); !slices.Equal(got, want) {
		t.Errorf("committed: %q", got)
	}
	if got := x.offset("g", true); got != 21 {
		t.Errorf("the group is at %d", got)
	}
	if code := x.produce(12, "two", two, "t", "f", 0); code != protocol.None {
		t.Fatal(code)
	}
	if code := x.commitOffset(5, "two", "g", two, 31); code != protocol.None {
		t.Fatal(code)
	}

	x = x.killed()
	if got := x.offset("g", false); got != 21 {
		t.Errorf("the group is at %d in the middle of a transaction", got)
	}
	if lso, end := x.stable("t"); lso == end {
		t.Error("the open transaction is gone")
	}
	two = x.end(5, "two", two, true)
	x.settled("t")
	if got := x.offset("g", true); got != 31 {
		t.Errorf("the group is at %d", got)
	}
	want = append(want, "f")
	if got := x.committed("t"); !slices.Equal(got, want) {
		t.Errorf("committed: %q", got)
	}

	// A producer that takes over aborts what its predecessor has left open.
	x.produce(12, "two", two, "t", "not g", 0)
	if next := x.init("two"); next.epoch <= two.epoch {
		t.Errorf("%v after %v", next, two)
	}
	x.settled("t")
	if got := x.committed("t"); !slices.Equal(got, want) {
		t.Errorf("committed: %q", got)
	}
}

// A broker that is killed after it wrote an outcome, and before any marker, writes the markers at
// its next start.
func TestMarkersAreFinished(t *testing.T) {
	for _, commit := range []bool{true, false} {
		x := newBed(t)
		x.createTopic("t", 1)
		x.offset("g", false)
		two := x.init("two")
		x.txns.writeLocal = func(q *kmsg.WriteTxnMarkersRequest, done func(*kmsg.WriteTxnMarkersResponse)) {}
		if code := x.produce(12, "two", two, "t", "a", 0); code != protocol.None {
			t.Fatal(code)
		}
		if code := x.commitOffset(5, "two", "g", two, 7); code != protocol.None {
			t.Fatal(code)
		}
		next := x.end(5, "two", two, commit)
		if lso, end := x.stable("t"); lso != 0 || end != 1 {
			t.Fatalf("before the markers: %d, %d", lso, end)
		}
		x = x.killed()
		if end := x.settled("t"); end != 2 {
			t.Errorf("%d records", end)
		}
		want, offset := []string(nil), int64(-1)
		if commit {
			want, offset = []string{"a"}, 7
		}
		if got := x.committed("t"); !slices.Equal(got, want) {
			t.Errorf("committed: %q", got)
		}
		if got := x.offset("g", true); got != offset {
			t.Errorf("the group is at %d", got)
		}
		if code := x.produce(12, "two", next, "t", "b", 0); code != protocol.None {
			t.Error(code)
		}
	}
}

// A chosen level of transaction.version survives a restart, and the coordinator uses it.
func TestTransactionVersionIsKept(t *testing.T) {
	x := newBed(t)
	update := func(level int16, kind int8) protocol.Code {
		q := kmsg.NewPtrUpdateFeaturesRequest()
		q.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: controller.TransactionVersion, MaxVersionLevel: level, UpgradeType: kind}}
		q.TimeoutMillis = 10_000
		return protocol.Code(ask[*kmsg.UpdateFeaturesResponse](x, 2, q).ErrorCode)
	}
	level := func() int16 { return x.node.Image().Feature(controller.TransactionVersion) }
	if got := level(); got != 2 {
		t.Errorf("a new cluster is at %d", got)
	}
	if code := update(1, 1); code != protocol.InvalidUpdateVersion {
		t.Errorf("a downgrade that is none: %v", code)
	}
	if code := update(1, 2); code != protocol.None {
		t.Fatal(code)
	}
	if got := x.txns.config.Load().Version; got != 1 {
		t.Errorf("the coordinator is at %d", got)
	}
	x = x.killed()
	if got := level(); got != 1 {
		t.Errorf("after a restart: %d", got)
	}
	if code := update(0, 3); code != protocol.None {
		t.Fatal(code)
	}
	x = x.killed()
	if got := level(); got != 0 {
		t.Errorf("after another restart: %d", got)
	}
}

// The coordinator aborts a transaction that exceeds its timeout, and fences the producer. It
// forgets a transactional id that is not used for long.
func TestTransactionsTimeOut(t *testing.T) {
	x := newBed(t, "transaction.abort.timed.out.transaction.cleanup.interval.ms=10",
		"transaction.remove.expired.transaction.cleanup.interval.ms=10")
	x.createTopic("t", 1)
	const id = "slow"
	x.init(id)
	var p txnProducer
	// On a busy machine, a short transaction can time out before its record is written.
	for ms, code := int32(1), protocol.InvalidProducerEpoch; code != protocol.None; ms *= 2 {
		if ms > 60_000 {
			t.Fatal(code)
		}
		p = x.initFor(id, ms)
		code = x.produce(12, id, p, "t", "a", 0)
	}
	x.settled("t")
	if got := x.committed("t"); len(got) > 0 {
		t.Errorf("committed: %q", got)
	}
	if code := x.produce(12, id, p, "t", "late", 1); code != protocol.InvalidProducerEpoch {
		t.Errorf("a late record: %v", code)
	}
	x.settings = append(x.settings, "transactional.id.expiration.ms=1")
	x = x.killed()
	d := kmsg.NewPtrDescribeTransactionsRequest()
	d.TransactionalIDs = []string{id}
	for code := protocol.None; code != protocol.TransactionalIDNotFound; {
		code = protocol.Code(ask[*kmsg.DescribeTransactionsResponse](x, 0, d).TransactionStates[0].ErrorCode)
	}
}

// Without verification, a client of version 1 can write outside of its transaction. For a client of
// version 2 the partition is added to the transaction all the same.
func TestVerificationIsDynamic(t *testing.T) {
	x := newBed(t)
	x.createTopic("t", 1)
	p := x.init("one")
	if code := x.produce(11, "one", p, "t", "a", 0); code != protocol.TransactionAbortable {
		t.Errorf("verified: %v", code)
	}
	x.set(controller.BrokerConfig, "", "transaction.partition.verification.enable", "false")
	if code := x.produce(11, "one", p, "t", "a", 0); code != protocol.None {
		t.Errorf("not verified: %v", code)
	}
	two := x.init("two")
	if code := x.produce(12, "two", two, "t", "b", 0); code != protocol.None {
		t.Errorf("version 2: %v", code)
	}
	x.end(5, "two", two, true)
	if lso, end := x.stable("t"); lso != 0 || end < 2 {
		t.Errorf("the stable offset is %d of %d: nobody ends the first", lso, end)
	}
}

// Markers are written to a topic that a client has been told of, also when the machines have not
// heard of it yet.
func TestMarkersOfNewTopic(t *testing.T) {
	x := newBed(t)
	p := x.init("x")
	m := &x.txns.updates
	for m.running.Swap(true) { // let the updates in progress end, and prevent further ones
		m.finished.Wait()
	}
	x.createTopic("t", 1)
	if code := x.produce(12, "x", p, "t", "a", 0); code != protocol.None {
		t.Fatal(code)
	}
	x.end(5, "x", p, true)
	d := kmsg.NewPtrDescribeTransactionsRequest()
	d.TransactionalIDs = []string{"x"}
	for state := ""; state != "CompleteCommit"; {
		state = ask[*kmsg.DescribeTransactionsResponse](x, 0, d).TransactionStates[0].State
	}
	if lso, end := x.stable("t"); lso != 2 || end != 2 {
		t.Errorf("the stable offset is %d of %d", lso, end)
	}
}

// A transaction can commit offsets whatever compression the topic of the offsets has.
func TestOffsetsAreCompressedAgain(t *testing.T) {
	x := newBed(t)
	x.createTopic("t", 1)
	x.offset("g", false) // creates __consumer_offsets
	x.set(int8(kmsg.ConfigResourceTypeTopic), "__consumer_offsets", "compression.type", "zstd")
	p := x.init("x")
	if code := x.commitOffset(5, "x", "g", p, 5); code != protocol.None {
		t.Fatal(code)
	}
	x.end(5, "x", p, true)
	if got := x.offset("g", true); got != 5 {
		t.Errorf("offset %d is committed, want 5", got)
	}
}
