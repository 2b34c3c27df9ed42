package wal

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"weir/protocol/record"
)

// A lost range may have had transaction markers. Without its marker, a transaction would share the
// outcome of the producer's next one, so the substitutes for the range include markers:
//
//   - Below the newest trusted snapshot, the index of aborted transactions is complete. A lost
//     abort marker is restored at its offset. Any other transaction that the snapshot does not have
//     as ongoing was committed, and gets a commit marker unless the producer's next marker is one.
//   - Above it, nothing shows the outcome. A transaction that was ongoing before the range is
//     aborted, so that aborted records never become visible. The partition rebuilds the index.

// TxnState is what a snapshot says about transactions.
type TxnState struct {
	Ongoing     map[int64]int64 // first offsets by producer id
	LastAborted int64           // offset of the newest abort marker, or -1
}

// SnapshotReader decodes the state in a snapshot. ok is false unless the state was derived from
// all batches before it.
type SnapshotReader func(state []byte) (txns TxnState, ok bool)

// txnPlan has the markers for the lost ranges of a log.
type txnPlan struct {
	snapshotAt int64 // offset of the newest trusted snapshot, or the log start
	snapshot   TxnState
	trustedEnd int64 // the index of aborted transactions is complete below this offset

	ranges  map[int64]*lostRange // by first offset
	markers map[int64]lostMarker // by offset
}

// lostRange is damage with offsets.
type lostRange struct {
	Damage
	leaderEpoch int32 // of the batch before it, or else after it; -1 without either
	timestamp   int64 // of the batch before it, or -1
}

type lostMarker struct {
	control  int16
	producer int64
	epoch    int16
}

// interruptedTxn is the part of a transaction before a lost range.
type interruptedTxn struct {
	record.AbortedTxn // LastOffset is that of its last record
	epoch             int16
	lost              *lostRange
	nextMarker        int16 // the type of the producer's next intact marker, or -1
}

// planTxns decides on the markers. It changes nothing.
func (g *givingUp) planTxns(read SnapshotReader) error {
	if err := g.findTrusted(read); err != nil {
		return err
	}
	txns, err := g.findInterrupted()
	if err != nil {
		return err
	}
	aborted, err := g.log.Aborted(nil, g.log.Start(), g.log.End(), math.MaxInt)
	if err != nil {
		return err
	}
	aborted = slices.DeleteFunc(aborted, func(a record.AbortedTxn) bool {
		return a.LastOffset >= g.trustedEnd
	})
	g.markers = map[int64]lostMarker{}
	getsAbort := map[int64]bool{} // producers whose next marker may be a new abort marker
	for _, t := range txns {
		getsAbort[t.ProducerID] = getsAbort[t.ProducerID] || t.lost.To > g.snapshotAt
	}
	lost := findings{damage: g.loss.Damage}
	for _, a := range aborted {
		if lost.firstDamage(a.LastOffset, a.LastOffset+1) != nil {
			g.markers[a.LastOffset] = lostMarker{control: record.ControlAbort, producer: a.ProducerID}
			getsAbort[a.ProducerID] = true
		}
	}
	for _, t := range txns {
		i := slices.IndexFunc(aborted, func(a record.AbortedTxn) bool {
			return a.ProducerID == t.ProducerID && a.FirstOffset <= t.LastOffset &&
				t.LastOffset < a.LastOffset
		})
		first, ongoing := g.snapshot.Ongoing[t.ProducerID]
		switch {
		case i >= 0:
			if m, ok := g.markers[aborted[i].LastOffset]; ok {
				m.epoch = t.epoch
				g.markers[aborted[i].LastOffset] = m
			}
		case t.lost.To > g.snapshotAt:
			if !g.addMarker(t, record.ControlAbort) &&
				t.nextMarker != record.ControlAbort {
				return fmt.Errorf("the lost offsets %d to %d are too few to abort the transactions whose "+
					"outcome is unknown: start the broker, and delete the records before offset %d with "+
					"weir kafka-delete-records", t.lost.From, t.lost.To-1, t.lost.To)
			}
			g.loss.Aborted = append(g.loss.Aborted, t.AbortedTxn)
		case ongoing && first <= t.LastOffset:
		case t.nextMarker != record.ControlCommit || getsAbort[t.ProducerID]:
			if !g.addMarker(t, record.ControlCommit) && t.nextMarker < 0 {
				g.loss.Open = append(g.loss.Open, t.AbortedTxn)
			}
		}
	}
	return nil
}

// findTrusted finds the newest snapshot that the partition would load.
func (g *givingUp) findTrusted(read SnapshotReader) error {
	l := g.log
	g.snapshotAt = l.Start()
	for limit := l.End(); ; {
		at, state, ok, err := l.Snapshot(limit)
		if err != nil {
			return err
		}
		if !ok || at < l.Start() {
			break
		}
		txns, ok := read(state)
		if ok && (txns.LastAborted < l.Start() || txns.LastAborted <= l.AbortedThrough()) {
			g.snapshotAt, g.snapshot = at, txns
			break
		}
		limit = at - 1
	}
	g.trustedEnd = math.MaxInt64
	lost := findings{damage: g.loss.Damage}
	if d := lost.firstDamage(g.snapshotAt, math.MaxInt64); d != nil {
		g.trustedEnd = max(d.From, g.snapshotAt)
	}
	return nil
}

// findInterrupted reads the headers of the intact batches. It fills in g.ranges, and returns the
// transactions that were ongoing at the beginning of a range.
func (g *givingUp) findInterrupted() ([]*interruptedTxn, error) {
	w := txnWalk{
		ongoing: map[int64]*interruptedTxn{}, waiting: map[int64][]*interruptedTxn{},
		newest: map[int64]interruptedTxn{},
		plan:   &g.txnPlan, last: lostRange{leaderEpoch: -1, timestamp: -1},
	}
	g.ranges = map[int64]*lostRange{}
	from := g.log.Start()
	scanTo := func(limit int64) error {
		err := g.log.Scan(from, func(h record.Batch) bool {
			if h.BaseOffset() < limit {
				w.addBatch(h)
			}
			return h.NextOffset() < limit
		})
		if d, ok := errors.AsType[*Damage](err); ok && max(d.From, from) >= limit {
			return nil
		}
		return err
	}
	for _, d := range g.loss.Damage {
		if d.From == d.To {
			continue
		}
		if err := scanTo(d.From); err != nil {
			return nil, err
		}
		w.addRange(d)
		from = d.To
	}
	err := scanTo(g.log.End())
	return w.interrupted, err
}

// txnWalk follows the transactions of a log across its lost ranges.
type txnWalk struct {
	plan        *txnPlan
	ongoing     map[int64]*interruptedTxn
	waiting     map[int64][]*interruptedTxn // for the next marker of their producer
	newest      map[int64]interruptedTxn    // the last part of each producer before a range
	interrupted []*interruptedTxn
	last        lostRange    // has the leader epoch and the timestamp of the last batch
	leading     []*lostRange // the ranges before the first batch
	pastState   bool         // the walk has passed the snapshot
}

// reach adds the transactions of the snapshot when the walk passes it. They may have begun before
// the log start, or before an earlier range.
func (w *txnWalk) reach(end int64) {
	if w.pastState || end <= w.plan.snapshotAt {
		return
	}
	w.pastState = true
	for id, first := range w.plan.snapshot.Ongoing {
		if w.ongoing[id] == nil {
			before := w.newest[id]
			w.ongoing[id] = &interruptedTxn{epoch: before.epoch, AbortedTxn: record.AbortedTxn{
				ProducerID: id, FirstOffset: first, LastOffset: max(first, before.LastOffset),
			}}
		}
	}
}

func (w *txnWalk) addBatch(h record.Batch) {
	w.reach(h.NextOffset())
	w.last.leaderEpoch, w.last.timestamp = h.LeaderEpoch(), h.MaxTimestamp()
	for _, r := range w.leading {
		r.leaderEpoch = h.LeaderEpoch()
	}
	w.leading = nil
	id := h.ProducerID()
	switch {
	case !h.Transactional():
	case h.Control():
		control, _, ok := record.ReadMarker(h)
		if !ok {
			control = record.ControlCommit // a replay treats an emptied marker like that
		}
		for _, t := range w.waiting[id] {
			t.nextMarker = control
		}
		delete(w.waiting, id)
		delete(w.ongoing, id)
	default:
		t := w.ongoing[id]
		if t == nil {
			t = &interruptedTxn{AbortedTxn: record.AbortedTxn{ProducerID: id, FirstOffset: h.BaseOffset()}}
			w.ongoing[id] = t
		}
		t.LastOffset, t.epoch = h.LastOffset(), h.ProducerEpoch()
	}
}

func (w *txnWalk) addRange(d Damage) {
	if at := w.plan.snapshotAt; d.From < at && at < d.To { // only the outcomes below it are known
		below := d
		below.To, d.From = at, at
		w.addRange(below)
	}
	w.reach(d.To)
	r := &lostRange{d, w.last.leaderEpoch, w.last.timestamp}
	if w.plan.ranges[d.From] = r; r.leaderEpoch < 0 {
		w.leading = append(w.leading, r)
	}
	for _, id := range slices.Sorted(maps.Keys(w.ongoing)) {
		t := w.ongoing[id]
		t.lost, t.nextMarker = r, -1
		w.newest[id] = *t
		w.waiting[id] = append(w.waiting[id], t)
		w.interrupted = append(w.interrupted, t)
	}
	clear(w.ongoing)
}

// addMarker ends t at the first free offset of its range, if there is one.
func (p *txnPlan) addMarker(t *interruptedTxn, control int16) bool {
	for at := t.lost.From; at < t.lost.To; at++ {
		if _, taken := p.markers[at]; !taken {
			p.markers[at] = lostMarker{control, t.ProducerID, t.epoch}
			return true
		}
	}
	return false
}

// substitutes returns the batches that take the place of damage: its markers, and empty batches
// for all other offsets.
func (p *txnPlan) substitutes(d Damage) (batches []byte) {
	if d.From == d.To {
		return nil
	}
	r, next := p.ranges[d.From], d.From
	fillTo := func(end int64) {
		for next < end {
			b := (&record.Builder{BaseOffset: next, LeaderEpoch: r.leaderEpoch}).Bytes()
			b.SetLastOffsetDelta(int32(min(end-next, math.MaxInt32) - 1))
			b.SetCRC()
			batches, next = append(batches, b...), b.NextOffset()
		}
	}
	for _, at := range slices.Sorted(maps.Keys(p.markers)) {
		if m := p.markers[at]; at >= d.From && at < d.To {
			fillTo(at)
			b := record.Marker(m.control, m.producer, m.epoch, 0, r.timestamp)
			batches, next = append(batches, b...), at+1
			record.Assign(batches[len(batches)-len(b):], at, r.leaderEpoch)
		}
	}
	fillTo(d.To)
	return batches
}

// dropUntrusted durably removes the snapshots and aborted transactions that were derived from the
// log without its lost ranges. The partition then replays the new markers.
func (g *givingUp) dropUntrusted() error {
	l := g.log
	if g.trustedEnd == math.MaxInt64 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	all, err := l.snapshotOffsets()
	if err == nil {
		err = l.dropSnapshotsAbove(g.snapshotAt, all)
	}
	if err != nil {
		return err
	}
	return l.cutAborted(g.trustedEnd, nil)
}
