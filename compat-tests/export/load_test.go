package export

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/internal/testkit/testseed"
)

// load is the work of clients that go on until their brokers are killed.
type load struct {
	bed
	ctx     context.Context
	running sync.WaitGroup

	mu sync.Mutex
	// acknowledged has the records that consumers with read_committed must get: see withoutEpoch.
	acknowledged []string
	bytes        int
	transactions int
	offset       int64 // the last that the group busy has committed
}

// payers are the transactional ids of the load.
var payers = []string{"payer-1", "payer-2", "payer-3"}

// killUnderLoad writes records, transactions and offsets, and calls kill when the brokers have
// acknowledged the given bytes. The clients still write at that time.
func (x bed) killUnderLoad(bytes int, kill func()) *load {
	x.Helper()
	ctx, cancel := context.WithTimeout(x.Context(), 10*time.Minute)
	defer cancel()
	l := &load{bed: x, ctx: ctx}
	for i, codec := range []kgo.CompressionCodec{kgo.Lz4Compression(), kgo.NoCompression()} {
		l.run(func(c *kgo.Client) { l.writeRecords(c, byte(i)) }, kgo.ProducerBatchCompression(codec))
	}
	for i, id := range payers {
		versions := []*kversion.Versions{kversion.Stable(), kversion.V3_8_0()}[i%2] // of transaction version 2 and 1
		random := rand.New(rand.NewPCG(testseed.Get(x.T), uint64(i)))
		l.run(func(c *kgo.Client) { l.writeTransactions(c, random) },
			kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.MaxVersions(versions))
	}
	l.run(l.commitOffsets)
	for ctx.Err() == nil && !l.hasWritten(bytes) {
		time.Sleep(10 * time.Millisecond) // the kill is to come at any moment of a request
	}
	err := ctx.Err()
	kill()
	cancel()
	l.running.Wait()
	x.check(err)
	x.Logf("killed after %d MB, %d transactions and %d commits", l.bytes/1e6, l.transactions, l.offset)
	return l
}

// run runs a client until the load ends. The client is closed then, so that the next broker does
// not get its requests.
func (l *load) run(work func(*kgo.Client), options ...kgo.Opt) {
	c := l.connect(options...)
	l.running.Go(func() { work(c) })
	l.running.Go(func() {
		<-l.ctx.Done()
		c.Close()
	})
}

func (l *load) hasWritten(bytes int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes >= bytes && l.transactions >= 20 && l.offset > 0
}

func (l *load) addAcknowledged(records ...*kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range records {
		l.acknowledged = append(l.acknowledged, withoutEpoch(describeRecord(r)))
		l.bytes += len(r.Value)
	}
}

// withoutEpoch removes from the line of a record what its producer does not know.
func withoutEpoch(line string) string {
	line, _, _ = strings.Cut(line, ", epoch ")
	return line
}

func (l *load) writeRecords(c *kgo.Client, seed byte) {
	random := rand.NewChaCha8([32]byte{seed})
	noise := make([]byte, 2000)
	for l.ctx.Err() == nil {
		var all []*kgo.Record
		for n := range 60 {
			random.Read(noise)
			r := &kgo.Record{Topic: "plain", Partition: int32(n % 3), Value: fmt.Appendf(nil, "%x", noise)}
			if n%10 == 0 {
				r.Topic, r.Key = "compacted", fmt.Append(nil, "k", noise[0])
			}
			all = append(all, r)
		}
		for _, result := range c.ProduceSync(l.ctx, all...) {
			if result.Err == nil {
				l.addAcknowledged(result.Record)
			}
		}
	}
}

// writeTransactions commits two of three transactions. Each has a record in every partition.
func (l *load) writeTransactions(c *kgo.Client, random *rand.Rand) {
	id, _ := c.OptValue(kgo.TransactionalID).(string)
	for n := 0; c.BeginTransaction() == nil; n++ {
		end, text := kgo.TryCommit, fmt.Sprintf("commit %s %d", id, n)
		if random.IntN(3) == 0 {
			end, text = kgo.TryAbort, fmt.Sprintf("abort %s %d", id, n)
		}
		var all []*kgo.Record
		for p := range int32(3) {
			all = append(all, &kgo.Record{Topic: "transactions", Partition: p, Value: []byte(text)})
		}
		if c.ProduceSync(l.ctx, all...).FirstErr() != nil || c.EndTransaction(l.ctx, end) != nil {
			return
		}
		if end == kgo.TryCommit {
			l.addAcknowledged(all...)
		}
		l.mu.Lock()
		l.transactions++
		l.mu.Unlock()
	}
}

func (l *load) commitOffsets(c *kgo.Client) {
	for at := int64(1); l.ctx.Err() == nil; at++ {
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: "plain", At: at, LeaderEpoch: -1})
		if kadm.NewClient(c).CommitAllOffsets(l.ctx, "busy", offsets) == nil {
			l.mu.Lock()
			l.offset = at
			l.mu.Unlock()
		}
	}
}
