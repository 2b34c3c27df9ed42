package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const largestTransaction = 200 // records

// movers is a consumer group that copies each record to another topic, in transactions that include
// the consumed offsets. A copy is "TRANSACTION/SIZE PLACE VALUE".
type movers struct {
	*reporter
	group, topic string
	input        *reads

	mu        sync.Mutex
	committed map[string]bool // by transaction; absent if the outcome is unknown
	errors    map[string]int  // that aborted a transaction or ended a client
}

func newMovers(r *reporter, group string) *movers {
	return &movers{reporter: r, group: group, topic: "moved-by-" + group, input: newReads(r, group), committed: map[string]bool{}, errors: map[string]int{}}
}

func (w *Workload) startMovers(group string, protocol ...kgo.Opt) {
	m := newMovers(w.reporter, group)
	w.createTopic(m.topic, w.tieredConfigs())
	for i := range w.cfg.Members {
		id := fmt.Sprintf("%s-%d", group, i)
		options := append(w.groupOptions(group, protocol), kgo.TransactionalID(id), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DefaultProduceTopic(m.topic))
		w.spawn(func(random *rand.Rand) {
			// After a fatal error, a member starts a new client, as an application would.
			for n := 0; w.pacer.pause(w.reading, random); n++ {
				session, err := kgo.NewGroupTransactSession(w.options(options...)...)
				if err != nil {
					w.expect("create a client", err)
					return
				}
				closeSession := sync.OnceFunc(session.Close)
				stop := context.AfterFunc(w.alive, closeSession) // only closing ends ProduceSync
				m.countError(m.run(w, session, fmt.Sprintf("%s.%d", id, n), random))
				stop()
				closeSession()
			}
		})
	}
	output, caughtUp := w.startCommittedReader(m.topic)
	w.parts = append(w.parts, part{
		name:    group,
		started: func(context.Context) error { return errorIf(m.count(true) == 0, "no transaction was committed") },
		worked:  func(context.Context) error { return errorIf(m.count(false) == 0, "no transaction was aborted") },
		drained: func(ctx context.Context) error { return cmp.Or(w.committedAll(ctx, group), caughtUp(ctx)) },
		check: func() {
			w.expect(group+": a transaction hangs", w.retry(w.cfg.Timeout, func(ctx context.Context) error {
				_, err := w.stableEnds(ctx, m.topic, "__consumer_offsets")
				return err
			}))
			final := w.readAll(kgo.ReadCommitted(), m.topic)
			m.input.check(w.input, w.sources...)
			output.check(final, m.topic)
			m.check(w.input, final)
		},
	})
}

// startCommittedReader follows a topic with read_committed.
func (w *Workload) startCommittedReader(topic string) (seen *reads, caughtUp func(context.Context) error) {
	seen = newReads(w.reporter, "reader of "+topic)
	positions := make([]atomic.Int64, w.cfg.Partitions)
	client := w.newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	w.spawn(func(random *rand.Rand) {
		defer client.Close()
		for w.reading.Err() == nil {
			fetches := client.PollFetches(w.reading)
			seen.add(fetches)
			fetches.EachRecord(func(r *kgo.Record) { positions[r.Partition].Store(r.Offset + 1) })
			w.pacer.pause(w.writing, random)
		}
	})
	return seen, func(ctx context.Context) error {
		ends, err := w.stableEnds(ctx, topic)
		for p, end := range ends {
			at := positions[p.index].Load()
			err = cmp.Or(err, errorIf(at < end, "the reader of %v is at offset %d of %d", p, at, end))
		}
		return err
	}
}

// stableEnds returns the end offsets of topics, or an error if a transaction is open.
func (w *Workload) stableEnds(ctx context.Context, topics ...string) (map[partition]int64, error) {
	admin := kadm.NewClient(w.admin)
	ends, endsErr := offsets(admin.ListEndOffsets(ctx, topics...))
	stable, err := offsets(admin.ListCommittedOffsets(ctx, topics...))
	for p, end := range ends {
		err = cmp.Or(err, errorIf(stable[p] < end, "a transaction is open in %v at offset %d of %d", p, stable[p], end))
	}
	return ends, cmp.Or(endsErr, err)
}

// run makes transactions until the readers stop or the client has a fatal error.
func (m *movers) run(w *Workload, session *kgo.GroupTransactSession, name string, random *rand.Rand) error {
	for n := 0; w.reading.Err() == nil; n++ {
		fetches := session.PollRecords(w.reading, largestTransaction)
		m.input.add(fetches)
		if fetches.NumRecords() == 0 {
			w.pacer.pause(w.reading, random)
			continue
		}
		if err := session.Begin(); err != nil {
			return fmt.Errorf("begin: %w", err)
		}
		id := fmt.Sprintf("%s.%d/%d", name, n, fetches.NumRecords())
		var copies []*kgo.Record
		fetches.EachRecord(func(r *kgo.Record) {
			copies = append(copies, &kgo.Record{Partition: r.Partition, Value: fmt.Appendf(nil, "%s %v %s", id, placeOf(r), r.Value)})
		})
		err := session.ProduceSync(w.alive, copies...).FirstErr()
		m.countError(err)
		commit := err == nil && n != 1 && random.IntN(10) > 0 // even a short run has an abort
		if len(copies) < largestTransaction {
			w.pacer.pause(w.writing, random) // inside the transaction, so that faults find it open
		}
		// franz-go 1.22 can miss that it has lost its partitions while the previous End was returning.
		// It has then discarded the polled offsets, and would commit the copies without them.
		commit = commit && len(session.Client().UncommittedOffsets()) > 0
		ctx, cancel := context.WithTimeout(w.alive, time.Minute)
		committed, err := session.End(ctx, kgo.TransactionEndTry(commit))
		cancel()
		if err == nil || !commit {
			m.mu.Lock()
			m.committed[id] = committed
			m.mu.Unlock()
		}
		if err != nil {
			return fmt.Errorf("end: %w", err)
		}
	}
	return nil
}

func (m *movers) countError(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.errors[err.Error()]++
	}
}

// count returns the number of committed or of aborted transactions.
func (m *movers) count(committed bool) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, outcome := range m.committed {
		if outcome == committed {
			n++
		}
	}
	return n
}

// check checks that each record was moved once, and that transactions are complete or absent.
func (m *movers) check(input, output records) {
	copies, sizes := map[string][]place{}, map[string]int{}
	for at, value := range output {
		id, original, _ := strings.Cut(value, " ")
		copies[original] = append(copies[original], at)
		sizes[id]++
	}
	for at, value := range input {
		original := fmt.Sprintf("%v %s", at, value)
		if places := copies[original]; len(places) == 0 {
			m.failf(m.group+": did not move this record", "%s", original)
		} else if len(places) > 1 {
			m.failf(m.group+": moved this record more than once", "%s to %v", original, places)
		}
		delete(copies, original)
	}
	for original, places := range copies {
		if !m.isEarlier(parsePlace(original)) {
			m.failf(m.group+": a copy has no original", "%s at %v", original, places)
		}
	}
	for id, n := range sizes {
		if !strings.HasSuffix(id, fmt.Sprint("/", n)) {
			m.failf(m.group+": a transaction is incomplete", "%s has %d records", id, n)
		}
	}
	for id, committed := range m.committed {
		if committed && sizes[id] == 0 {
			m.failf(m.group+": a committed transaction is lost", "%s", id)
		} else if !committed && sizes[id] > 0 {
			m.failf(m.group+": an aborted transaction is visible", "%s", id)
		}
	}
	m.t.Logf("%s: %d transactions were committed and %d aborted; errors: %v", m.group, m.count(true), m.count(false), m.errors)
}
