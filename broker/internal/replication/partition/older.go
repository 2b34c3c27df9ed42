package partition

import "weir/protocol/record"

// Older is the part of a partition whose records lie elsewhere, before those of the log: see
// broker/internal/replication/remotelog. Its methods return at once.
type Older interface {
	// Start returns the offset of the first record, or -1 while it is not known. End returns the
	// offset after the last record.
	Start() int64
	End() int64
	// Epochs returns the leader epochs of the records and the first offset of each, in rising
	// order.
	Epochs() []EpochStart
	// DeleteTo removes the records below offset.
	DeleteTo(offset int64) error
}

// OwnOlder is an Older that each replica has on its own disks, such as the files of Apache Kafka.
// The replicas can differ at the end, as logs can, so a follower cuts its older part where it
// diverges from the leader. A follower without an older part gets the records from the leader.
type OwnOlder interface {
	Older
	// CutTo removes the records at and above offset.
	CutTo(offset int64) error
	// EndState returns the state at End, as PastState encodes it, or nil if there were no
	// producers.
	EndState() ([]byte, error)
	// AddAborted tells that a transaction which began in the older part was aborted later. It can
	// be called again with the same transaction.
	AddAborted(t record.AbortedTxn)
}

// listedOlder is an Older whose epochs come from a list of objects. The list can end before End,
// because another broker has uploaded the rest.
type listedOlder interface {
	// Highest returns the highest offset that Epochs covers, or -1.
	Highest() int64
}

// history is all that a partition has: its log, and the older part before it.
type history struct {
	hardState
	older  Older      // nil if all records are in the log
	own    OwnOlder   // older if it is an OwnOlder, or nil
	joined epochCache // memory for allEpochs
}

// SetOlder gives the partition an older part. It must be called before Load.
func (h *history) SetOlder(o Older) {
	h.older = o
	h.own, _ = o.(OwnOlder)
	if h.own != nil {
		h.olderAborted = h.own.AddAborted
	}
}

// cutOlder cuts the older part where a log begins that was emptied. The producers are then those at
// that offset. If the older part has no records, the log had them, and the follower gets them
// again.
func (h *history) cutOlder(offset int64) error {
	if h.own == nil || h.own.Start() >= h.own.End() || offset >= h.own.End() {
		return nil
	}
	if err := h.own.CutTo(offset); err != nil {
		return err
	}
	state, err := h.own.EndState()
	if err != nil || state == nil {
		return err
	}
	if err := h.log.SaveSnapshot(offset, state); err != nil {
		return err
	}
	return h.AdoptProducers(state)
}

// latestEpoch returns the leader epoch of the last record, or -1 if there is none.
func (h *history) latestEpoch() int32 {
	end := h.log.End()
	if latest := h.epochs.latest(); latest >= 0 || h.own == nil || end > h.own.End() {
		return latest
	}
	return EpochAt(h.own.Epochs(), end-1)
}

// LogStart returns the log start offset. It is the start of the older part if that has records, and
// otherwise the local log start offset, where the log begins.
func (h *history) LogStart() int64 { return h.logStart(h.log.Start()) }

// logStart returns the log start offset of a partition whose log begins at local.
func (h *history) logStart(local int64) int64 {
	if h.older == nil {
		return local
	}
	if start, end := h.olderRange(local); start < end {
		return start
	}
	return local
}

// olderRange returns the range of the records before local that lie elsewhere. All of them may,
// while the older part does not know its start.
func (h *history) olderRange(local int64) (start, end int64) {
	start = h.older.Start()
	if start < 0 {
		return 0, local
	}
	return start, min(h.older.End(), local)
}

// olderEnd returns the end of the records that lie elsewhere if offset is among them, or -1. local
// is the local log start offset. Retention may have left a gap between the two parts.
func (h *history) olderEnd(offset, local int64) int64 {
	if h.older == nil || offset >= local {
		return -1
	}
	if _, end := h.olderRange(local); offset < end {
		return end
	}
	return -1
}

// firstKept returns offset, or the next one that has not been deleted, in the older part or in the log.
func (h *history) firstKept(offset int64) int64 {
	local := h.log.Start()
	if offset >= local {
		return offset
	}
	if offset = max(offset, h.logStart(local)); h.olderEnd(offset, local) >= 0 {
		return offset
	}
	return local
}

// deleteOlder removes the records below offset from the older part.
func (h *history) deleteOlder(offset int64) error {
	if h.older == nil {
		return nil
	}
	start := h.older.Start()
	if start >= 0 { // otherwise the older part does not know its end yet, and remembers the offset
		offset = min(offset, h.older.End())
	}
	if offset <= start {
		return nil
	}
	return h.older.DeleteTo(offset)
}

// allEpochs returns the leader epochs of the older part and of the log. The result is valid until
// the next call.
func (h *history) allEpochs() *epochCache {
	if h.older == nil {
		return &h.epochs
	}
	older := h.older.Epochs()
	local := h.epochs.entries
	if len(local) > 0 {
		// Where the parts overlap, the log is right.
		n := len(older)
		for n > 0 && (older[n-1].Start >= local[0].Start || older[n-1].Epoch > local[0].Epoch) {
			n--
		}
		older = older[:n]
		if n > 0 && older[n-1].Epoch == local[0].Epoch {
			local = local[1:]
		}
	}
	all := &h.joined
	all.entries = append(append(all.entries[:0], older...), local...)
	all.truncateFromStart(h.LogStart())
	return all
}

// epochEnd returns the largest epoch that is not above epoch, and its end offset. If the epoch may
// be among remote records that are not listed yet, exact is false: the result is then the epoch
// itself and an upper bound of its end. A consumer would adopt an earlier epoch as that of its
// position, and rewind to the end of that epoch when it validates the position with the next leader.
func (h *history) epochEnd(epoch int32) (d EpochEnd, exact bool) {
	d = h.allEpochs().endOffsetFor(epoch, h.log.End())
	listed, ok := h.older.(listedOlder)
	local := h.epochs.entries
	if !ok || d.End < 0 || len(local) == 0 || epoch >= local[0].Epoch || d.End < local[0].Start {
		return d, true
	}
	if start, end := h.olderRange(h.log.Start()); start >= end || listed.Highest()+1 >= end {
		return d, true
	}
	return EpochEnd{Epoch: epoch, End: d.End}, false
}

// EpochOf returns the leader epoch of the record at offset, or -1.
func (h *history) EpochOf(offset int64) int32 { return h.allEpochs().epochOf(offset) }
