package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
)

// maxOlderParts returns how many partitions of a Fetch may be read elsewhere. The next requests
// read the other partitions. Each request passes all partitions, so the limit grows with their
// number.
func (o *fetchOp) maxOlderParts() int { return max(1024, len(o.parts)/2) }

// respondWithOlder returns the response to a Fetch if some of its records lie elsewhere. If this
// broker has fetched some of them already, the client does not have to wait for the rest. With many
// partitions, ReadOlder decides whether the records are enough for a response.
func (o *fetchOp) respondWithOlder(deadline time.Time) Response {
	if o.elsewhere <= remotelog.FewParts && o.readOlder(remotelog.Ended) {
		o.read(true)
		o.finish()
		return o
	}
	o.releaseRecords()
	return &Pending{Held: o.Held(), Poll: o, Wait: func(ctx context.Context) (Response, error) {
		o.waitForOlder(ctx, deadline)
		return o, nil
	}}
}

// waitForOlder reads the records that lie elsewhere, and then those in the logs. Like Kafka, it
// does not wait for min_bytes if there are records elsewhere, and gives up after
// remote.fetch.max.wait.ms.
func (o *fetchOp) waitForOlder(ctx context.Context, deadline time.Time) {
	limited, cancel := context.WithTimeout(ctx, o.s.olderWait())
	defer cancel()
	o.readOlder(limited)
	o.readWithMemory(ctx)
	if o.size > 0 || o.urgent || o.elsewhere > 0 || !o.s.Now().Before(deadline) {
		o.finish()
		return
	}
	// The older parts have no records after the offsets of the client.
	o.watch()
	o.wait(ctx, deadline)
}

// olderWait returns how long a request may wait for records that lie elsewhere.
func (s *Server) olderWait() time.Duration {
	layers := s.layers(s.Image())
	return layers.Duration("remote.fetch.max.wait.ms")
}

// readOlder reads records that lie elsewhere. It reports whether there are records or errors for
// the response.
func (o *fetchOp) readOlder(ctx context.Context) bool {
	parts := o.olderParts()
	if len(parts) == 0 {
		return false
	}
	limit := int(o.maxBytes)
	if o.elsewhere < o.fetch.Size {
		limit /= 2 // the rest is for records in the logs
	}
	reads := make([]partition.OlderRead, len(parts))
	for k, i := range parts {
		p := &o.parts[i]
		p.req.MaxBytes = min(o.fetch.Parts[i].MaxBytes, int32(limit))
		p.req.AtLeastOne = k == 0
		reads[k] = partition.OlderRead{ID: p.id, Request: &p.req, Result: &p.res}
	}
	o.s.Replicas.ReadOlder(ctx, reads, func() int32 { return int32(limit) })
	turns, found := &o.session.olderTurns, false
	for k, i := range parts {
		p := &o.parts[i]
		p.isOlder = p.res.Records.Size > 0 || p.res.Code != protocol.None
		o.olderBytes += p.res.Records.Size
		if found = found || p.isOlder; p.isOlder && k > 0 {
			turns.pass(p.id)
		}
	}
	// The first partition becomes the last. If its records have not arrived, it stays the first until a
	// request has waited for them in vain.
	if first := &o.parts[parts[0]]; first.isOlder || !found && ctx != remotelog.Ended {
		turns.pass(first.id)
	}
	return found
}

// olderParts returns the indexes of partitions whose next records are remote. Those that have waited
// longest come first, because the first partitions use up the size of a response, and only the first
// of all gets a batch of any size.
func (o *fetchOp) olderParts() []int {
	all := make([]int, 0, o.elsewhere)
	for i := range o.parts {
		if p := &o.parts[i]; p.code == protocol.None && p.res.OlderTo > 0 {
			all = append(all, i)
		}
	}
	turns := &o.session.olderTurns
	turns.mu.Lock()
	defer turns.mu.Unlock()
	if len(turns.last) >= turns.pruneAt {
		maps.DeleteFunc(turns.last, func(id partition.ID, _ uint64) bool { return o.image.TopicByID(id.Topic) == nil })
		turns.pruneAt = 2*len(turns.last) + 16
	}
	last := make([]uint64, len(o.parts))
	for _, i := range all {
		last[i] = turns.last[o.parts[i].id]
	}
	slices.SortStableFunc(all, func(a, b int) int { return cmp.Compare(last[a], last[b]) })
	return all[:min(len(all), o.maxOlderParts())]
}

// olderTurns records when a connection last got remote records of each partition. Unlike a rotating
// index, that is fair whatever other clients do, and however the client orders its partitions.
type olderTurns struct {
	mu      sync.Mutex
	last    map[partition.ID]uint64
	count   uint64
	pruneAt int // the size of last at which deleted topics are removed
}

func (t *olderTurns) pass(id partition.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil {
		t.last = map[partition.ID]uint64{}
	}
	t.count++
	t.last[id] = t.count
}
