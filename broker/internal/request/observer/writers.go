package observer

import (
	"sync"
	"time"

	"github.com/tidwall/tinylru"

	"weir/controller"
	"weir/internal/report/flow"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// maxWriters limits the pairs of a client and a topic. The pair that has written least recently is forgotten.
const maxWriters = 5000

// writers counts the records that each client has appended to each topic. It has its own lock, which is held
// alone, so that a producer never waits for a round.
type writers struct {
	mu     sync.Mutex
	table  tinylru.LRUG[writerKey, *flow.Writer]
	status flow.Status
}

type writerKey struct {
	topic        protocol.UUID
	client, host string
}

func (w *writers) reset(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.table.Clear()
	w.table.Resize(maxWriters)
	w.status = flow.Status{Since: now}
}

// Appended counts the records of a batch. It allocates only for a client's first batch in a topic.
func (o *Observer) Appended(c *Conn, t *controller.Topic, records int64, txnID *string) {
	who, now, w := c.Client(), o.cfg.Now(), &o.writers
	key := writerKey{t.ID, who.ID, who.Host}
	w.mu.Lock()
	defer w.mu.Unlock()
	entry, ok := w.table.Get(key)
	if !ok {
		entry = &flow.Writer{Client: who, Topic: t.Name, First: now}
		_, _, evicted, _, isFull := w.table.SetEvicted(key, entry)
		w.status.HasForgotten = w.status.HasForgotten || isFull && o.cfg.Image().TopicByID(evicted.topic) != nil
	}
	if txnID != nil && entry.TransactionalID == "" {
		entry.TransactionalID = grouphistory.Clip(*txnID)
	}
	entry.Records, entry.Last = entry.Records+records, now
}

// Writers returns the clients that have written to existing topics through this broker.
func (o *Observer) Writers() (all []flow.Writer, status flow.Status) {
	img, w := o.cfg.Image(), &o.writers
	w.mu.Lock()
	defer w.mu.Unlock()
	w.table.Range(func(key writerKey, entry *flow.Writer) bool {
		if img.TopicByID(key.topic) != nil {
			all = append(all, *entry)
		}
		return true
	})
	status = w.status
	status.Broker = o.cfg.NodeID
	for _, b := range img.Brokers() {
		status.Brokers = append(status.Brokers, b.ID)
	}
	return all, status
}
