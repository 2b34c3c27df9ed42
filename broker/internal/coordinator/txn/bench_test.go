package txn

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/internal/testkit/testheap"
)

// bed is a machine without the checks of the harness. It applies effects as the runtime does.
type bed struct {
	tb testing.TB
	m  *Machine
}

func newBed(tb testing.TB) *bed {
	md := defaultMetadata
	for i := range 100 {
		md = md.with(fmt.Sprint("topic-", i), 1, 2, 3, 1)
	}
	b := &bed{tb, New(testConfig(), md, 1)}
	b.run(b.m.Elected(1000))
	b.run(b.m.Answered(1000, idsKey{}, IDs{1000, 1 << 40}, nil))
	return b
}

// run replays records and answers WriteTxnMarkers requests.
func (b *bed) run(e coordinator.Effects) {
	for _, r := range e.Records {
		if err := b.m.Replay(coordinator.Position{ProducerID: -1}, r); err != nil {
			b.tb.Fatal(err)
		}
	}
	for i := range e.Sends {
		if q := e.Sends[i]; q.Node >= 0 {
			b.run(b.m.Answered(1000, q.Key, writeMarkers(q, written), nil))
			return // this ends the validity of e; the hot paths send one request
		}
	}
}

func (b *bed) init(id string) {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.Version, r.TransactionalID, r.TransactionTimeoutMillis = 5, &id, 60000
	b.run(b.m.InitProducerID(1000, 1, r))
}

// hotPaths has the operations of a transaction in their order. It uses version 1, which keeps the
// epoch, so the operations can be repeated.
func hotPaths(tb testing.TB) (names []string, paths []func()) {
	b := newBed(tb)
	b.init("transfer-1")
	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.Version, add.TransactionalID, add.ProducerID = 3, "transfer-1", 1000
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	verify := kmsg.NewPtrAddPartitionsToTxnRequest()
	verify.Version = 5
	verify.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{TransactionalID: "transfer-1", ProducerID: 1000, VerifyOnly: true,
		Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: "t", Partitions: []int32{0}}}}}
	end := kmsg.NewPtrEndTxnRequest()
	end.Version, end.TransactionalID, end.ProducerID, end.Commit = 4, "transfer-1", 1000, true
	var sent coordinator.Send
	var answer *kmsg.WriteTxnMarkersResponse
	replay := func(e coordinator.Effects) {
		for _, r := range e.Records {
			if err := b.m.Replay(coordinator.Position{ProducerID: -1}, r); err != nil {
				tb.Fatal(err)
			}
		}
		if len(e.Sends) > 0 {
			sent = e.Sends[0]
		}
	}
	names = []string{"AddPartitionsToTxn", "verify", "EndTxn", "answer"}
	return names, []func(){
		func() { replay(b.m.AddPartitionsToTxn(2000, 2, add)) },
		func() { replay(b.m.AddPartitionsToTxn(2000, 3, verify)) },
		func() { replay(b.m.EndTxn(2000, 4, end)) },
		func() {
			if answer == nil {
				answer = writeMarkers(sent, written)
			}
			replay(b.m.Answered(2000, sent.Key, answer, nil))
			if t := b.m.txns["transfer-1"]; t.state != completeCommit {
				tb.Fatalf("the transaction is %s", t.state)
			}
		},
	}
}

// TestHotPathsAllocateLittle checks that a transaction with one partition allocates only its three
// responses and the request for its markers.
func TestHotPathsAllocateLittle(t *testing.T) {
	testheap.Pin(t)
	names, paths := hotPaths(t)
	most := map[string]float64{"AddPartitionsToTxn": 3, "verify": 4, "EndTxn": 7, "answer": 0}
	for range 3 {
		for _, f := range paths {
			f()
		}
	}
	allocs := make([]float64, len(paths))
	const runs = 200
	for range runs {
		for i, f := range paths {
			allocs[i] += float64(testheap.Allocated(f).Objects) / runs
		}
	}
	for i, n := range allocs {
		t.Logf("%s: %.2f allocations", names[i], n)
		if n > most[names[i]]+0.5 {
			t.Errorf("%s: %.2f allocations, want %v", names[i], n, most[names[i]])
		}
	}
}

// BenchmarkTransaction measures AddPartitionsToTxn, a verification, EndTxn and the response to the
// markers, without the appends.
func BenchmarkTransaction(b *testing.B) {
	_, paths := hotPaths(b)
	b.ReportAllocs()
	for b.Loop() {
		for _, f := range paths {
			f()
		}
	}
}

// BenchmarkLoad measures the load of 10,000 transactional ids with open transactions.
func BenchmarkLoad(b *testing.B) {
	m := openTxns(b, 10_000)
	var log []coordinator.Record
	for _, id := range m.sortedIDs(func(*txn) bool { return true }) {
		log = append(log, coordinator.Record{Key: appendKey(nil, id), Value: appendValue(nil, &m.txns[id].value, 1)})
	}
	b.ReportAllocs()
	for b.Loop() {
		m := New(testConfig(), defaultMetadata, 1)
		for _, r := range log {
			if err := m.Replay(coordinator.Position{ProducerID: -1}, r); err != nil {
				b.Fatal(err)
			}
		}
		m.Elected(1000)
	}
}

func openTxns(tb testing.TB, n int) *Machine {
	b := newBed(tb)
	for i := range n {
		id := fmt.Sprintf("application-%d", i)
		b.init(id)
		r := kmsg.NewPtrAddPartitionsToTxnRequest()
		r.Version, r.TransactionalID, r.ProducerID = 3, id, b.m.txns[id].producerID
		r.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: fmt.Sprint("topic-", i%100), Partitions: []int32{0, 1, 2, 3}}, {Topic: offsetsTopic, Partitions: []int32{0}}}
		b.run(b.m.AddPartitionsToTxn(1000, 2, r))
	}
	return b.m
}

// TestManyTransactions checks that 10,000 transactional ids with five partitions in an open
// transaction need less than 1 KiB each. This limits the memory that the machine keeps, not what an
// operation needs for a moment. After the transactions it must keep even less.
func TestManyTransactions(t *testing.T) {
	before := testheap.Live()
	const ids = 10_000
	m := openTxns(t, ids)
	each := (testheap.Live() - before) / ids
	t.Logf("an open transaction needs %d bytes", each)
	if each > 1024 {
		t.Errorf("an open transaction needs %d bytes, which is too much", each)
	}
	b := &bed{t, m}
	for id, x := range m.txns {
		r := kmsg.NewPtrEndTxnRequest()
		r.Version, r.TransactionalID, r.ProducerID, r.Commit = 5, id, x.producerID, true
		fx := m.EndTxn(1000, 3, r)
		sends := append([]coordinator.Send(nil), fx.Sends...)
		for _, rec := range fx.Records {
			if err := m.Replay(coordinator.Position{ProducerID: -1}, rec); err != nil {
				t.Fatal(err)
			}
		}
		for _, q := range sends {
			b.run(m.Answered(1000, q.Key, writeMarkers(q, written), nil))
		}
		if x.state != completeCommit {
			t.Fatalf("%s has state %s", id, x.state)
		}
	}
	after := (testheap.Live() - before) / ids
	t.Logf("a completed transaction needs %d bytes", after)
	if after > 1024 {
		t.Errorf("a completed transaction needs %d bytes, which is too much", after)
	}
	runtime.KeepAlive(m)
}
