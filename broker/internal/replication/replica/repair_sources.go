package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/internal/net/handshake"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// offerTimeout limits one request to a source.
const offerTimeout = 15 * time.Second

// repairSource is another replica, or tiered storage.
type repairSource struct {
	name  string
	ctx   context.Context
	offer func(context.Context, *partition.RepairRequest) (*partition.RepairOffer, error)
	err   error // a source that has failed is not asked again in the same attempt
}

// ask returns nil if the source fails.
func (s *repairSource) ask(q *partition.RepairRequest) (o *partition.RepairOffer) {
	if s.err != nil {
		return nil
	}
	ctx, cancel := handshake.WithTimeout(s.ctx, offerTimeout)
	defer cancel()
	if o, s.err = s.offer(ctx, q); s.err != nil {
		return nil
	}
	return o
}

// repairChunkBytes is the size of a request to a source.
func (m *Manager) repairChunkBytes() int {
	return min(4*m.BufferBytes(1<<20), m.cfg.Static.Int("socket.request.max.bytes")/2)
}

// sourcesOf returns the sources for a replica. Those that are likely to respond come first, and
// followers come before the leader, which serves the clients.
func (m *Manager) sourcesOf(r *replica) []*repairSource {
	sources := []*repairSource{}
	meta := m.image.Load().Partition(r.id.Topic, r.id.Partition)
	if meta == nil {
		return sources
	}
	x := &m.repairs
	x.mu.Lock()
	rank := func(id int32) (rank int) {
		if _, alive, _ := m.Broker(id); !alive {
			rank += 4
		}
		if at, ok := x.silent[id]; ok && m.steadyMs()-at < longestRepairPause.Milliseconds() {
			rank += 2
		}
		if id == meta.Leader {
			rank++
		}
		return rank
	}
	brokers := slices.SortedStableFunc(slices.Values(meta.Replicas), func(a, b int32) int {
		return cmp.Compare(rank(a), rank(b))
	})
	x.mu.Unlock()
	for _, id := range brokers {
		if id != m.cfg.NodeID {
			sources = append(sources, m.brokerSource(id))
		}
	}
	r.claim(jobRead, func(*claim) {
		if tier, ok := r.older.(remotelog.Tiered); ok && r.topic.cfg.Tiered {
			sources = append(sources, &repairSource{name: "tiered storage", ctx: x.ctx, offer: tierOffers(tier)})
		}
	})
	return sources
}

var errNoRepairs = errors.New("this broker cannot ask other replicas")

func (m *Manager) brokerSource(id int32) *repairSource {
	x := &m.repairs
	offer := func(ctx context.Context, q *partition.RepairRequest) (*partition.RepairOffer, error) {
		if m.cfg.AskReplica == nil {
			return nil, errNoRepairs
		}
		o, err := m.cfg.AskReplica(ctx, id, q)
		if ctx.Err() != nil {
			x.mu.Lock()
			defer x.mu.Unlock()
			x.silent[id] = m.steadyMs()
		}
		return o, err
	}
	return &repairSource{name: fmt.Sprintf("broker %d", id), ctx: x.ctx, offer: offer}
}

// tierOffers offers the uploaded batches, which are committed and decided.
func tierOffers(
	tier remotelog.Tiered,
) func(context.Context, *partition.RepairRequest) (*partition.RepairOffer, error) {
	isListed := false
	return func(ctx context.Context, q *partition.RepairRequest) (*partition.RepairOffer, error) {
		if err := tier.Load(ctx); err != nil {
			return nil, err
		}
		// A follower does not know of the leader's newest objects.
		if lister, ok := tier.(remotelog.Relister); ok && !isListed && tier.End() < q.To {
			if err := lister.Relist(ctx); err != nil {
				return nil, err
			}
			isListed = true
		}
		start, end := tier.Start(), tier.End()
		epochOf := func(offset int64) int32 {
			if offset < start || offset > tier.Highest() {
				return -1
			}
			return partition.EpochAt(tier.Epochs(), offset)
		}
		from := max(q.From, start)
		o := &partition.RepairOffer{
			Range:         partition.Range{From: from, To: max(from, min(q.To, end))},
			HighWatermark: end, Decided: end, EpochBefore: epochOf(q.Before), EpochAfter: epochOf(q.After),
		}
		return o, o.ReadBatches(end, func(from, limit int64) ([]byte, error) {
			var got remotelog.Batches
			defer got.Records.Release()
			want := remotelog.Range{From: from, Limit: limit, MaxBytes: q.MaxBytes, AtLeastOne: true, Committed: true}
			if err := tier.Read(ctx, &want, &got); err != nil {
				return nil, err
			}
			o.Aborted = got.Aborted
			return copyData(&got.Records)
		})
	}
}

// copyData returns the bytes of d in memory that outlives it.
func copyData(d *record.Data) ([]byte, error) {
	var buf []byte
	recs, err := wal.ReadData(d, &buf)
	if buf == nil {
		recs = slices.Clone(recs)
	}
	return recs, err
}

// Offer returns intact batches for the repair of another replica. It serves them whether or not this
// replica leads, is in sync or is damaged elsewhere.
func (m *Manager) Offer(q *partition.RepairRequest) (o *partition.RepairOffer, err error) {
	var epochs *partition.EpochCheck
	l, code := m.loadLog(q.ID, jobRead, func(l loadedLog) { o, epochs = l.p.NewOffer(q), l.p.NewEpochCheck() })
	if l.log == nil {
		return nil, cmp.Or(code, protocol.KafkaStorageError)
	}
	maxBytes := min(max(q.MaxBytes, 1), m.repairChunkBytes())
	read := func(from, limit int64) ([]byte, error) { return l.readVerified(from, limit, maxBytes) }
	if err := o.ReadBatches(l.log.End(), read); err != nil {
		return nil, err
	}
	if o.From < o.To {
		m.repairs.verifyOffered(q.ID, epochs, o.Batches)
		if o.Aborted, err = l.log.Aborted(nil, o.From, o.To, math.MaxInt); err != nil {
			return nil, err
		}
	}
	if !l.ifValid(func() { l.p.ConfirmOffer(o) }) {
		return nil, wal.ErrChanged
	}
	return o, nil
}

// readVerified reads batches with valid CRCs. An invalid one becomes known damage.
func (l loadedLog) readVerified(from, limit int64, maxBytes int) ([]byte, error) {
	for verified := int64(-1); ; {
		var data record.Data
		err := l.log.Read(&data, from, limit, maxBytes, true)
		var recs []byte
		if err == nil {
			recs, err = copyData(&data)
		}
		data.Release()
		if err != nil || len(recs) == 0 {
			return nil, err
		}
		intact, set, err := record.CheckPrefix(recs)
		if len(intact) == len(recs) {
			return recs, nil
		}
		invalid := max(from, set.Next)
		if err != nil {
			invalid = max(from, record.Batch(recs).BaseOffset())
		}
		if invalid == verified {
			return intact, err
		}
		if err := l.log.Verify(invalid); err != nil {
			return nil, err
		}
		verified = invalid
	}
}
