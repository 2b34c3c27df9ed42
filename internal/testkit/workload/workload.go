package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics that producers write to.
const (
	Topic          = "stream" // never tiered, so only other replicas can repair it
	TieredTopic    = "tiered"
	CompactedTopic = "compacted"
)

// Config describes a workload. Only Client is required.
type Config struct {
	Client     func() []kgo.Opt // seeds, dialer, TLS, SASL and timeouts of each new client; called concurrently
	Seed       uint64
	Partitions int32         // per topic; default 3
	Replicas   int16         // default 3; from 3 on, min.insync.replicas is 2
	Producers  int           // of Topic and of TieredTopic; default 2
	Members    int           // of each group; default 2
	Pause      time.Duration // mean pause of a client between records or polls; default 1s
	Timeout    time.Duration // for each wait in Start and Finish; default 5m

	// Roll is segment.ms of the tiered and compacted topics, and a fifth of that of the others. It
	// also sets the pace of Churn. The default is a minute.
	Roll time.Duration

	// The parts besides the idempotent producers of Topic. With Tiered, Groups and Transactions also
	// read TieredTopic, and Transactions write to tiered topics.
	Groups, Transactions, Shares, Compacted, Tiered, Churn bool

	// Resume continues with the topics and groups of an earlier workload, after a restore. Only new records are checked.
	Resume bool

	TopicConfigs map[string]string // added to all topics
}

// part is the role of some clients in each phase. Any function may be nil. A function that returns
// an error is retried until the timeout.
type part struct {
	name    string
	started func(context.Context) error // the clients make progress, so faults can begin
	worked  func(context.Context) error // slow work has happened, so writers can stop
	flushed func(context.Context) error // all writes have an outcome
	drained func(context.Context) error // the readers have reached Workload.ends
	check   func()                      // runs after all clients have stopped
}

// Workload is a set of running clients and their histories.
type Workload struct {
	*reporter
	cfg     Config
	admin   *kgo.Client
	parts   []part
	sources []string            // the topics that groups read
	ends    map[partition]int64 // their final end offsets
	input   records             // their final contents
	journal *journal            // of Topic
	pacer   *pacer

	// Each context ends before the next. The end of alive interrupts all requests.
	writing, reading, alive         context.Context
	stopWriting, stopReading, abort context.CancelFunc

	running sync.WaitGroup
	spawned uint64
}

// Start creates the topics, starts the clients, and waits until they make progress. The caller must
// call Finish or Close. Of t, a workload uses only Helper, Logf, Errorf and, on the goroutine that
// calls Start or Finish, Fatalf.
func Start(t testing.TB, cfg Config) *Workload {
	t.Helper()
	cfg.Partitions, cfg.Replicas = cmp.Or(cfg.Partitions, 3), cmp.Or(cfg.Replicas, 3)
	cfg.Producers, cfg.Members = cmp.Or(cfg.Producers, 2), cmp.Or(cfg.Members, 2)
	cfg.Pause, cfg.Roll = cmp.Or(cfg.Pause, time.Second), cmp.Or(cfg.Roll, time.Minute)
	cfg.Timeout = cmp.Or(cfg.Timeout, 5*time.Minute)
	w := &Workload{reporter: newReporter(t), cfg: cfg, pacer: newPacer(cfg.Pause)}
	w.alive, w.abort = context.WithCancel(context.Background())
	w.reading, w.stopReading = context.WithCancel(w.alive)
	w.writing, w.stopWriting = context.WithCancel(w.reading)
	w.admin = w.newClient()
	if cfg.Resume {
		w.findEarlier()
	}

	w.journal = w.startProducers(Topic, nil)
	if cfg.Tiered {
		w.startTiered()
	}
	if cfg.Compacted {
		w.startCompacted()
	}
	if cfg.Resume {
		w.Burst(headStart)
		sleep(w.alive, headStart)
	}
	if cfg.Groups {
		w.startGroup("classic")
		w.startGroup("next", kgo.ServerSideBalancer())
	}
	if cfg.Transactions {
		w.startMovers("classic-movers")
		w.startMovers("next-movers", kgo.ServerSideBalancer())
	}
	if cfg.Shares {
		w.startShares()
	}
	if cfg.Churn {
		w.startChurn("churn-fast", cfg.Roll/5, true)
		w.startChurn("churn-slow", 5*cfg.Roll, false) // each change has to outlast several faults
	}
	for _, p := range w.parts {
		w.must(p.name+": no progress before the first fault", w.retry(cfg.Timeout, p.started))
	}
	return w
}

// Burst makes the clients act every few milliseconds for d from now, so that a fault hits requests
// in flight. It does not block.
func (w *Workload) Burst(d time.Duration) { w.pacer.burst(d) }

// LongestGap returns the longest time without an acknowledgement for Topic since its last call.
func (w *Workload) LongestGap() time.Duration { return w.journal.longestGap() }

// Stop stops the writers, waits for the readers, and stops these too. The faults must have ended.
// After a short run, it first waits for a compaction, an upload and a cycle of Churn. A test calls
// it only to inspect the idle cluster before Finish reads all records.
func (w *Workload) Stop() {
	w.t.Helper()
	if w.reading.Err() != nil {
		return
	}
	for _, p := range w.parts {
		w.expect(p.name+": did no work", w.retry(w.cfg.Timeout+3*w.cfg.Roll, p.worked))
	}
	w.stopWriting()
	for _, p := range w.parts {
		w.expect(p.name+": writes are incomplete", w.retry(w.cfg.Timeout, p.flushed))
	}
	w.must("list the end offsets", w.retry(w.cfg.Timeout, func(ctx context.Context) (err error) {
		w.ends, err = offsets(kadm.NewClient(w.admin).ListEndOffsets(ctx, w.sources...))
		return err
	}))
	for _, p := range w.parts {
		w.expect(p.name+": has not caught up", w.retry(w.cfg.Timeout, p.drained))
	}
	w.stopReading()
	stuck := time.AfterFunc(w.cfg.Timeout, w.abort)
	w.running.Wait()
	if !stuck.Stop() {
		w.must("stop the clients", context.DeadlineExceeded)
	}
}

// Finish calls Stop, checks all histories, and calls Close.
func (w *Workload) Finish() {
	w.t.Helper()
	defer w.Close()
	w.Stop()
	w.input = w.readAll(kgo.ReadUncommitted(), w.sources...)
	for _, p := range w.parts {
		if p.check != nil {
			p.check()
		}
	}
	w.summarize()
}

// Close stops all clients and goroutines without checks, even if no broker responds. It is idempotent.
func (w *Workload) Close() {
	w.abort()
	w.running.Wait()
	if w.admin != nil {
		w.admin.Close()
		w.admin = nil
	}
}

// must ends the test if err is not nil. Only the test's goroutine may call it.
func (w *Workload) must(what string, err error) {
	w.t.Helper()
	if err != nil {
		w.Close()
		w.t.Fatalf("%s: %v", what, err)
	}
}

// options returns a client's options. When a broker dies, a connection may close before the first
// response; without AlwaysRetryEOF, the client takes that for a TLS listener and gives up.
func (w *Workload) options(own ...kgo.Opt) []kgo.Opt {
	return slices.Concat([]kgo.Opt{
		kgo.WithContext(w.alive), kgo.AlwaysRetryEOF(), kgo.DisableClientMetrics(), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.WithHooks(&reseeder{options: w.cfg.Client}),
	}, w.cfg.Client(), own)
}

// newClient may only be called on the test's goroutine.
func (w *Workload) newClient(own ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(w.options(own...)...)
	w.must("create a client", err)
	return client
}

// spawn runs f on a goroutine with its own random generator.
func (w *Workload) spawn(f func(*rand.Rand)) {
	w.spawned++
	random := rand.New(rand.NewPCG(w.cfg.Seed, w.spawned))
	w.running.Go(func() { f(random) })
}

// retry calls try until it succeeds, and returns its last error after the timeout.
func (w *Workload) retry(timeout time.Duration, try func(context.Context) error) error {
	if try == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(w.alive, timeout)
	defer cancel()
	var last error
	for pause := 50 * time.Millisecond; ; pause = min(pause*3/2, 5*time.Second) {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if last == nil || !errors.Is(err, context.DeadlineExceeded) {
			last = err
		}
		if !sleep(ctx, pause) {
			return fmt.Errorf("after %v: %w", timeout, last)
		}
	}
}
