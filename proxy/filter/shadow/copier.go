package shadow

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"
)

// Dial connects to host:port.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// target is the second cluster.
type target struct {
	addrs      []string
	dial       Dial
	keepsNames bool // topics have the same names there
}

// copier has the records that wait for the second cluster, and sends them. Clients call it while
// they produce, so it never waits with mu held.
type copier struct {
	ctx    context.Context // ends with close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu           sync.Mutex
	log          *slog.Logger
	target       target
	generation   int    // how often the target was replaced
	source       string // the id of the first cluster; "" if unknown
	limit, used  int    // bytes
	sweptAt      time.Time
	requests     map[*produced]struct{} // those without an answer of the first cluster
	transactions map[int64]*transaction // by producer id
	partitions   map[place]*partition
	waiting      int          // batches in partitions
	lost         []*partition // those with batches and without a known leader
	isSearching  bool         // searchLeaders is running
	searchedAt   time.Time
	failures     int // of the latest searches
	nextAddr     int // index in target.addrs, for the next search
	brokers      map[int32]*broker
	producer     producer
	tally        [outcomes]int64
	trouble      string               // the latest error of the second cluster
	warned       map[string]time.Time // when the reason of a warning occurred last
	isClosed     bool
	emptied      chan struct{} // closed when no batch waits any more; nil until close
}

func newCopier(t target, limit int, log *slog.Logger) *copier {
	c := &copier{
		log: log, target: t, limit: limit, producer: noProducer,
		requests: map[*produced]struct{}{}, transactions: map[int64]*transaction{},
		partitions: map[place]*partition{}, brokers: map[int32]*broker{}, warned: map[string]time.Time{},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// reserve takes room for the records of a request from the buffer. It reports whether there was
// enough.
func (c *copier) reserve(p *produced, size int) bool {
	size += requestOverhead
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.used+size > c.limit {
		c.sweep(time.Now())
	}
	if c.used+size > c.limit || c.isClosed {
		return false
	}
	c.used += size
	p.memory = &memory{size: size, users: 1}
	c.requests[p] = struct{}{}
	return true
}

// release gives back the room of copied records after their last use.
func (c *copier) release(m *memory) {
	m.users--
	if m.users == 0 {
		c.used -= m.size
		m.buffer.Release()
	}
}

// sweep gives back the room of records that nothing will copy or release any more. It does so at
// most once a second, because it looks at all requests.
func (c *copier) sweep(now time.Time) {
	if now.Sub(c.sweptAt) < time.Second {
		return
	}
	c.sweptAt = now
	for p := range c.requests {
		if p.ctx.Err() != nil {
			// The goroutine of the client may still write to the memory, so it must not be reused.
			// The garbage collector frees it.
			c.used -= p.memory.size
			delete(c.requests, p)
		}
	}
	c.dropUnended(now)
}

// isStopped reports whether close has ended the goroutines.
func (c *copier) isStopped() bool { return c.ctx.Err() != nil }

// finishRequest queues the accepted records of a request, and gives back the room of the others.
// Further calls for the same request do nothing.
func (c *copier) finishRequest(p *produced) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.isFinished {
		return
	}
	p.isFinished = true
	_, hasRoom := c.requests[p]
	delete(c.requests, p)
	for i := range p.parts {
		one := &p.parts[i]
		if !hasRoom {
			one.batches = nil
		}
		if p.accepted[place{one.topic, one.place.partition}] {
			for _, b := range one.batches {
				b.memory.users++
			}
			c.addPart(one)
		}
	}
	if hasRoom {
		c.release(p.memory)
	}
}

// addPart queues acknowledged records. Those of a transaction wait for its end.
func (c *copier) addPart(p *part) {
	switch {
	case p.isTransactional:
		c.addToTransaction(p)
	case len(p.batches) == 0:
		c.dropRecords(tooSlow, p.place.topic, p.count)
	default:
		c.queuePart(p)
	}
}

// queuePart adds records to their partition. A partition gets no more records when it takes more of
// the buffer than is free for all others.
func (c *copier) queuePart(p *part) {
	q := c.partitions[p.place]
	if q == nil {
		q = &partition{place: p.place, producer: noProducer}
		c.partitions[p.place] = q
	}
	if q.bytes > c.limit-c.used || c.isClosed {
		c.releasePart(p)
		c.dropRecords(tooSlow, p.place.topic, p.count)
		return
	}
	now := time.Now()
	for _, b := range p.batches {
		b.since = now
		q.batches = append(q.batches, b)
		q.bytes += len(b.Batch) + requestOverhead
		c.waiting++
	}
	c.schedule(q)
}

// releasePart gives back the room of records that are not copied.
func (c *copier) releasePart(p *part) {
	for _, b := range p.batches {
		c.release(b.memory)
	}
	p.batches = nil
}

// removeBatch removes a batch from its partition.
func (c *copier) removeBatch(q *partition, b *batch) {
	q.bytes -= len(b.Batch) + requestOverhead
	c.release(b.memory)
	b.isDone = true
	c.waiting--
	if c.waiting == 0 && c.emptied != nil {
		close(c.emptied)
		c.emptied = nil
	}
}

// schedule lets the leader of a partition send its next records. The partition must not be in a
// flight.
func (c *copier) schedule(q *partition) {
	if q.isListed || q.inFlight > 0 || len(q.batches) == 0 {
		return
	}
	q.isListed = true
	if q.leader != nil {
		q.leader.ready = append(q.leader.ready, q)
		q.leader.wakeUp()
		return
	}
	c.lost = append(c.lost, q)
	if !c.isSearching && !c.isStopped() {
		c.isSearching = true
		c.wg.Go(c.searchLeaders)
	}
}

// learnSource notes the id of the first cluster.
func (c *copier) learnSource(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.source = id
}

// replaceTarget changes the second cluster, or how it is reached.
func (c *copier) replaceTarget(t target, limit int, log *slog.Logger) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.target = t
	c.generation++
	c.failures = 0
	c.limit = limit
	c.log = log
	c.producer = noProducer
	for _, b := range c.brokers {
		c.retire(b)
	}
}

// close ends all goroutines and connections. Before that, it waits for a time until the second
// cluster has all records.
func (c *copier) close(patience time.Duration) {
	c.mu.Lock()
	c.isClosed = true
	emptied := make(chan struct{})
	if c.waiting == 0 {
		close(emptied)
	} else {
		c.emptied = emptied
	}
	c.mu.Unlock()
	select {
	case <-emptied:
	case <-time.After(patience):
	}
	c.mu.Lock() // schedule starts no goroutine after this
	c.cancel()
	c.mu.Unlock()
	c.wg.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting > 0 {
		c.log.Warn("the shadow filter is stopping before the second cluster has all records", "batches", c.waiting)
	}
}
