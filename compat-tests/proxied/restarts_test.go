package proxied

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

// All clients produce and consume while proxies and brokers restart, and while a broker is added.
func TestRestarts(t *testing.T) {
	for _, s := range setups(setup{"ports", passthrough}, setup{"single", own}) {
		t.Run(s.String(), func(t *testing.T) { testRestarts(t, s) })
	}
}

func testRestarts(t *testing.T, s setup) {
	cluster := compat.StartCluster(t, clusterConfig)
	direct, proxies := connect(t, cluster), startService(t, s, cluster)
	var topics []string
	for _, c := range clients.All() {
		topics = append(topics, c.Name)
	}
	createTopics(t, direct, topics...)
	clients.AwaitCoordinator(t, clients.Target{Bootstrap: cluster.Seeds()}, "any")
	apps, errs := make([]*application, len(topics)), make([]error, len(topics))
	var starting sync.WaitGroup
	for i, c := range clients.All() {
		apps[i] = &application{Client: c, to: proxies.to, received: map[int64]bool{}, newest: [brokers]int64{-1, -1, -1}}
		starting.Go(func() { errs[i] = apps[i].start(t) })
	}
	starting.Wait()
	check(t, errors.Join(errs...))
	each := func(step string, condition func(*application) error) {
		t.Helper()
		await(t, func() (err error) {
			for _, a := range apps {
				a.read(t)
				if problem := condition(a); problem != nil {
					err = errors.Join(err, fmt.Errorf("%s, after %s: %w", a.Name, step, problem))
				}
			}
			return err
		})
	}
	recovers := func(step string) {
		t.Helper()
		began := time.Now()
		for _, a := range apps {
			a.mark = a.sent.Load()
		}
		slowest := ""
		each(step, func(a *application) error {
			err := a.checkProgress()
			if err != nil {
				slowest = a.Name
			}
			return err
		})
		t.Logf("all clients work %v after %s; the last was %s", time.Since(began).Round(100*time.Millisecond), step, slowest)
	}
	recovers("the start")

	for i, p := range proxies.instances {
		proxies.restart(t, syscall.SIGTERM, p)
		recovers(fmt.Sprint("the restart of proxy ", i+1))
	}
	proxies.restart(t, syscall.SIGKILL, proxies.instances[:]...)
	recovers("killing both proxies")
	// No leader has changed so far, so acks=1 must have been enough.
	for _, a := range apps {
		a.mark = a.sent.Load()
	}
	each("the proxies' restarts", func(a *application) error { return a.checkNoLoss(a.Acks != 0) })

	for i, b := range cluster {
		b.Stop(t)
		b.Restart(t)
		awaitPreferredLeaders(t, direct, topics, int32(i+1))
		recovers(fmt.Sprint("the restart of broker ", i+1))
	}

	cluster.Add(t, clusterConfig)
	var moves kadm.AlterPartitionAssignmentsReq
	for _, topic := range topics {
		moves.Assign(topic, 0, []int32{maxBrokerID, 1, 2})
	}
	await(t, func() error { // until the controller knows the broker
		moved, err := kadm.NewClient(direct).AlterPartitionAssignments(compat.WaitContext(t), moves)
		return errors.Join(err, moved.Error())
	})
	awaitPreferredLeaders(t, direct, topics, maxBrokerID)
	recovers("adding a broker")
	proxies.restart(t, syscall.SIGKILL, proxies.instances[:]...)
	recovers("killing both proxies again")

	for _, a := range apps {
		a.mark = a.sent.Load()
	}
	each("all steps", func(a *application) error { return a.checkNoLoss(a.Acks == -1) })
}

// application is a client's producer and consumer of a topic with the client's name. The records have
// consecutive numbers.
type application struct {
	clients.Client
	to   clients.Target
	sent atomic.Int64 // the number of the next record

	mu           sync.Mutex
	acknowledged []int64
	sendErr      error // the latest

	// Only the test's goroutine uses these.
	consumer *clients.Consumer
	groups   int
	readErr  error // the latest
	received map[int64]bool
	newest   [brokers]int64 // the highest number received from each partition
	mark     int64          // the first record that was sent after the last step
}

func (a *application) start(t *testing.T) error {
	producer, err := a.Producer(t, a.to)
	if err != nil {
		return fmt.Errorf("%s: %w", a.Name, err)
	}
	var producing sync.WaitGroup
	producing.Go(func() { a.produce(t.Context(), producer) })
	t.Cleanup(producing.Wait)
	return a.startConsumer(t)
}

func (a *application) startConsumer(t *testing.T) (err error) {
	a.groups++ // in the same group, a new member would wait for the end of its predecessor's session
	a.consumer, err = a.Consumer(t, a.to, fmt.Sprint(a.Name, "-", a.groups), a.Name)
	return err
}

// produce sends until ctx ends. Like an application, it continues after an error.
func (a *application) produce(ctx context.Context, producer *clients.Producer) {
	batch := 12
	if a.Name == "kafkajs" {
		// When it retries a send, it skips the brokers that have already responded. So if one of those has become
		// the leader of another of the send's partitions, it drops that partition's records and reports success.
		batch = 1
	}
	for ctx.Err() == nil {
		var numbers []int64
		var records []clients.Record
		for range batch {
			n := a.sent.Add(1) - 1
			numbers = append(numbers, n)
			records = append(records, clients.Record{Key: fmt.Sprint("key-", n), Value: fmt.Sprint(n)})
		}
		err := producer.Send(ctx, a.Name, records...)
		a.mu.Lock()
		if err == nil {
			a.acknowledged = append(a.acknowledged, numbers...)
		} else {
			a.sendErr = err
		}
		a.mu.Unlock()
		time.Sleep(time.Duration(batch) * 40 * time.Millisecond) // leaves CPU time for the other clients and the brokers
	}
}

// read collects what the consumer has received.
func (a *application) read(t *testing.T) {
	t.Helper()
	records, err := a.consumer.Read(t.Context(), 0)
	for _, r := range records {
		var n int64
		if _, err := fmt.Sscan(r.Value, &n); err != nil || r.Key != fmt.Sprint("key-", n) {
			t.Fatalf("%s read %+v, which it has not sent", a.Name, r)
		}
		a.received[n], a.newest[r.Partition] = true, max(a.newest[r.Partition], n)
	}
	if err != nil {
		a.readErr = err
	}
	if errors.Is(err, clients.ErrStopped) {
		if a.Name != "kcat" { // which exits by design when it has lost all connections
			t.Fatalf("the consumer of %s has given up: %v", a.Name, err)
		}
		check(t, a.startConsumer(t))
	}
}

// checkProgress returns nil if a record from the mark on was acknowledged, and one was received from each partition.
func (a *application) checkProgress() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	last := int64(-1)
	if n := len(a.acknowledged); n > 0 {
		last = a.acknowledged[n-1]
	}
	if min(last, a.newest[0], a.newest[1], a.newest[2]) >= a.mark {
		return nil
	}
	return fmt.Errorf("want records from %d on; the last acknowledged is %d, and the partitions' last received are %v\n"+
		"last error of the producer: %v\nlast error of the consumer: %v",
		a.mark, last, a.newest, fmt.Sprint(a.sendErr), fmt.Sprint(a.readErr))
}

// checkNoLoss returns nil if all acknowledged records before the mark were received, or acks do not promise that.
func (a *application) checkNoLoss(isPromised bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	var missing []int64
	for _, n := range a.acknowledged {
		if isPromised && n < a.mark && !a.received[n] {
			missing = append(missing, n)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("the acknowledged records %v were not received", missing)
	}
	return nil
}
