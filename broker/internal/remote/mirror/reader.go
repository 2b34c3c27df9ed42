package mirror

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/protocol/record"
)

// reader reads partitions from one broker of the source. It appends what it has read before it
// sends its next request.
type reader struct {
	x       *readers
	broker  int32
	fetcher *source.Fetcher

	mu        sync.Mutex
	wanted    map[*mirror]struct{}
	isChanged bool // wanted has changed since takeChanges

	// The fields below belong to the reader's goroutine.
	mirrors []*mirror // those of wanted, by topic
	byName  map[source.TopicPartition]*mirror
	request source.FetchRequest
	sentMs  int64     // the time of request
	lost    []*mirror // to be placed again
}

const (
	// fetchWait is how long a broker of the source waits for new records. A partition that was
	// added waits as long for its first request.
	fetchWait = 500 * time.Millisecond
	// stuckMs is how long the source may return no records although it has some. After that, there
	// may be none: compaction can remove the last records of a partition.
	stuckMs = 5000
)

func newReader(x *readers, broker int32) *reader {
	s := x.cfg.Settings
	r := &reader{
		x:       x,
		broker:  broker,
		fetcher: x.source.NewFetcher(broker),
		wanted:  map[*mirror]struct{}{},
		byName:  map[source.TopicPartition]*mirror{},
	}
	r.request.Session = true
	r.request.MaxWait = fetchWait
	r.request.MinBytes = 1
	r.request.MaxBytes = int32(s.Int("replica.fetch.response.max.bytes"))
	return r
}

func (r *reader) add(m *mirror) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted[m] = struct{}{}
	r.isChanged = true
}

// remove stops reading a partition. r can be nil.
func (r *reader) remove(m *mirror) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.wanted, m)
	r.isChanged = true
}

func (r *reader) isIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.wanted) == 0
}

// run reads until no partition is left.
func (r *reader) run(ctx context.Context) {
	defer r.fetcher.Close()
	for ctx.Err() == nil {
		r.takeChanges()
		if len(r.mirrors) == 0 && r.x.removeIfIdle(r) {
			return
		}
		r.buildRequest()
		if len(r.request.Wants) > 0 {
			err := r.fetcher.Fetch(ctx, &r.request, r.handle)
			if ctx.Err() != nil {
				return
			}
			r.finishRequest(err)
		}
		r.x.giveUp(r.lost)
		clear(r.lost)
		r.lost = r.lost[:0]
	}
}

// takeChanges applies the partitions that were added and removed.
func (r *reader) takeChanges() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isChanged {
		return
	}
	r.isChanged = false
	clear(r.mirrors)
	r.mirrors = r.mirrors[:0]
	clear(r.byName)
	for m := range r.wanted {
		r.mirrors = append(r.mirrors, m)
		r.byName[m.name] = m
	}
	slices.SortFunc(r.mirrors, func(a, b *mirror) int {
		return cmp.Or(cmp.Compare(a.name.Topic, b.name.Topic),
			cmp.Compare(a.name.Partition, b.name.Partition))
	})
}

// buildRequest asks for the records after the end of each log.
func (r *reader) buildRequest() {
	now := steady.Ms(r.x.cfg.Now())
	maxBytes := int32(r.x.cfg.Settings.Int("replica.fetch.max.bytes"))
	r.request.Wants, r.sentMs = r.request.Wants[:0], r.x.cfg.Now().UnixMilli()
	for _, m := range r.mirrors {
		if !m.isKnown {
			at, code := r.x.cfg.Replicas.MirrorPosition(m.id)
			if code != protocol.None {
				r.lose(m, code)
				continue
			}
			if at.End != m.end || m.progress == 0 {
				m.progress = now
			}
			m.end, m.isEmpty = at.End, at.Start == at.End
			m.lastEpoch = at.LastEpoch
			m.isKnown = true
		}
		if m.sourceEnd.Load() > m.end && now-m.progress > stuckMs {
			m.doubt = stuck
			r.lose(m, protocol.None)
			continue
		}
		w := source.Want{
			TopicPartition: m.name,
			ID:             m.of,
			Offset:         m.end,
			MaxBytes:       maxBytes,
			LeaderEpoch:    -1,
			LastEpoch:      m.lastEpoch,
		}
		if m.hasNoHistory {
			w.LastEpoch = -1
		}
		r.request.Wants = append(r.request.Wants, w)
	}
}

// finishRequest notes the result of a whole request.
func (r *reader) finishRequest(err error) {
	if err != nil {
		r.x.cfg.Log.Debug("a broker of the source cluster is not responding", "broker", r.broker,
			"error", err)
		for _, m := range r.mirrors {
			if errors.Is(err, os.ErrDeadlineExceeded) { // so many timeouts would take minutes
				m.failures = max(m.failures, patientFailures)
			}
			r.lose(m, codeOf(err))
		}
		return
	}
	for _, m := range r.mirrors {
		if m.failures > 0 && !m.isLost {
			m.failures = 0
			m.problem.Store(int32(protocol.None))
			r.x.problems.clearTopic(m.name.Topic)
		}
	}
}

// lose stops reading a partition, so that it is placed again.
func (r *reader) lose(m *mirror, code protocol.Code) {
	if m.isLost {
		return
	}
	m.isLost = true
	r.remove(m)
	m.isKnown = false
	if code != protocol.None {
		r.x.postpone(m, code)
	}
	r.lost = append(r.lost, m)
}

// handle processes the response for one partition.
func (r *reader) handle(p *source.Fetched) {
	m := r.byName[p.TopicPartition]
	switch {
	case m == nil:
		return
	case p.Code == protocol.OffsetOutOfRange:
		m.doubt = refused
		r.lose(m, protocol.None)
		return
	case p.Code != protocol.None:
		r.lose(m, p.Code)
		return
	case p.DivergingEpoch >= 0:
		m.doubt = refused
		if p.DivergingEnd < m.end {
			m.doubt = diverged
		}
		r.lose(m, protocol.None)
		return
	}
	m.sourceEnd.Store(p.HighWatermark)
	records := skipBefore(p.Records, m.end)
	if len(records) == 0 {
		return
	}
	if m.isEmpty {
		m.wasEmpty = controller.CaughtUp{AtMs: r.sentMs, RetentionMs: r.x.compactionOf(m).retentionMs}
	} else if hasGap(records, m.end) && r.x.stopsAtGap(m) {
		r.lose(m, m.gapCode())
		return
	}
	code := r.x.cfg.Replicas.AppendMirrored(m.id, &partition.Mirrored{
		Records: records, End: m.end, LogStart: p.Start, LastStable: p.LastStable, HighWatermark: p.HighWatermark,
	})
	m.isKnown = false
	if code == protocol.InvalidTxnState {
		m.doubt = undecided
		r.lose(m, protocol.None)
	} else if code != protocol.None && code != protocol.OffsetOutOfRange {
		r.lose(m, code)
	}
}

// skipBefore returns the batches that end after offset. It never skips a corrupt batch, whose
// offsets cannot be trusted.
func skipBefore(records []byte, offset int64) []byte {
	for len(records) > 0 {
		b, rest, err := record.Next(records)
		if err != nil || b.NextOffset() > offset || !b.CheckCRC() {
			break
		}
		records = rest
	}
	return records
}
