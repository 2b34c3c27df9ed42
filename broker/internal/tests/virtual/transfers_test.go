//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

const transferTopic = "transfers"

// transactionVersions has the API versions with which a client uses each transaction version.
var transactionVersions = map[int]*kversion.Versions{1: kversion.V3_8_0(), 2: kversion.Stable()}

// transfers are a producer of each transaction version. They write each transaction to two partitions, abort a quarter,
// and never pause. Like applications, they replace a client that has failed.
type transfers struct {
	c    *Cluster
	stop func()

	mu  sync.Mutex
	all []*transfer // a record's value is the index
}

type transfer struct {
	version        int
	began, ended   time.Time // ended is zero while it is open
	commits        bool
	isAcknowledged bool
	isExcused      bool // it may have been in a log that was given up or restored
}

// slowConn delays each request. Without that, virtual time would hardly pass.
type slowConn struct {
	net.Conn
	cluster *Cluster
}

func (c slowConn) Write(b []byte) (int, error) {
	c.cluster.Sleep(150 * time.Millisecond)
	return c.Conn.Write(b)
}

func (c *Cluster) newTransfers() *transfers { return &transfers{c: c, stop: func() {}} }

func (x *transfers) start() {
	c := x.c
	x.stop()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	x.stop = func() { cancel(); running.Wait() }
	c.closers = append(c.closers, x.stop)
	dial := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := c.dial(ctx, network, address)
		return slowConn{conn, c}, err
	})
	for version, versions := range transactionVersions {
		r := rand.New(rand.NewPCG(c.options.Seed, uint64(version)))
		running.Go(func() {
			for ; ctx.Err() == nil; c.Sleep(time.Second) {
				client := c.newClient(dial, kgo.MaxVersions(versions), kgo.TransactionalID(fmt.Sprint("transfers-", version)),
					kgo.TransactionTimeout(5*time.Minute), kgo.ProducerLinger(0))
				release := context.AfterFunc(ctx, client.Close) // only that ends a write that has been sent
				for err := error(nil); err == nil && ctx.Err() == nil; {
					err = x.transact(ctx, client, &transfer{version: version, began: time.Now(), commits: r.IntN(4) > 0})
				}
				if release() {
					client.Close()
				}
			}
		})
	}
}

func (x *transfers) transact(ctx context.Context, client *kgo.Client, t *transfer) error {
	x.mu.Lock()
	value := fmt.Append(nil, len(x.all))
	x.all = append(x.all, t)
	x.mu.Unlock()
	err := client.BeginTransaction()
	for p := int32(0); p < 2 && err == nil; p++ {
		err = client.ProduceSync(ctx, &kgo.Record{Topic: transferTopic, Partition: p, Value: value}).FirstErr()
	}
	if err == nil {
		err = client.EndTransaction(ctx, kgo.TransactionEndTry(t.commits))
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	t.ended, t.isAcknowledged = time.Now(), err == nil && t.commits
	return err
}

// excuse allows the loss of the records of all transactions that were open at or after a time, and have begun by now.
func (x *transfers) excuse(since time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, t := range x.all {
		t.isExcused = t.isExcused || t.ended.IsZero() || !t.ended.Before(since)
	}
}

// verify waits for a new commit of each producer. By then, each earlier transaction must be visible whole or not at all,
// whole if its commit was acknowledged, and not at all if it was aborted. Only the last holds for an excused one.
func (x *transfers) verify() {
	c, since := x.c, time.Now()
	var due []transfer
	c.Await(InSyncWithin, "both transactional producers commit", func(context.Context) error {
		x.mu.Lock()
		defer x.mu.Unlock()
		due = nil
		for version := range transactionVersions {
			if !slices.ContainsFunc(x.all, func(t *transfer) bool { return t.version == version && t.isAcknowledged && t.began.After(since) }) {
				return fmt.Errorf("that of version %d has not", version)
			}
		}
		for _, t := range x.all {
			if !t.began.After(since) {
				due = append(due, *t)
			}
		}
		return nil
	})
	visible := x.readCommitted()
	for i, t := range due {
		found := visible[fmt.Sprint(i)]
		isWhole, isAbsent := found == [2]int{1, 1}, found == [2]int{}
		if isRight := isAbsent && !t.isAcknowledged || t.commits && (isWhole || t.isExcused); !isRight {
			c.Errorf("the partitions have %v records of transaction %d; version %d, began at %s, commits: %t, acknowledged: %t",
				found, i, t.version, t.began.Format(time.TimeOnly), t.commits, t.isAcknowledged)
		}
	}
}

// readCommitted counts the records in each partition by their value, up to the current end.
func (x *transfers) readCommitted() map[string][2]int {
	c, visible := x.c, map[string][2]int{}
	var ends kadm.ListedOffsets
	c.withAdmin("the end offsets are known", func(ctx context.Context, admin *kadm.Client) (err error) {
		if ends, err = admin.ListEndOffsets(ctx, transferTopic); err == nil {
			err = ends.Error()
		}
		return err
	})
	client := c.newClient(kgo.ConsumeTopics(transferTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	var next [2]int64
	c.Await(InSyncWithin, "no transaction hangs", func(ctx context.Context) error {
		for next[0] < ends[transferTopic][0].Offset || next[1] < ends[transferTopic][1].Offset {
			if ctx.Err() != nil {
				return fmt.Errorf("the consumer is at the offsets %v of %v", next, ends.KOffsets())
			}
			for r := range client.PollFetches(ctx).RecordsAll() {
				if next[r.Partition] = r.Offset + 1; !r.Attrs.IsControl() {
					found := visible[string(r.Value)]
					found[r.Partition]++
					visible[string(r.Value)] = found
				}
			}
		}
		return nil
	})
	return visible
}
