package wal

import (
	"fmt"
)

// StartProposal moves the start of a log in steps, so that many logs share one sync, and the caller
// need not hold its own locks while it waits for the disk. The steps are Log.ProposeStart,
// SaveStarts, Publish and DeleteSegments; only the second and the last wait for the disk.
// Invariants:
//
//  1. Readers, retention and compaction see the new start only after it is durable.
//  2. Every state in the checkpoint has the highest proposed start, so a concurrent checkpoint cannot
//     undo a saved proposal. A proposal that fails or is abandoned may thus take effect at a restart.
//  3. A truncation durably withdraws the proposals that are not published. They could otherwise
//     delete the records that are appended after it.
type StartProposal struct {
	log        *Log
	offset     int64
	generation int64
	isSaved    bool
}

// SetStart durably moves the log start offset forward, and deletes the files that are completely
// below it. It does nothing if offset is not above the current start.
func (l *Log) SetStart(offset int64) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	defer l.flush.blockSyncs()() // no truncation can withdraw the proposal
	p, err := l.ProposeStart(offset)
	if p == nil {
		return err
	}
	if err := SaveStarts(p); err != nil {
		return err
	}
	p.Publish()
	return p.deleteSegments()
}

// ProposeStart begins to move the log start offset forward. It returns nil if offset is not above the
// current start.
func (l *Log) ProposeStart(offset int64) (*StartProposal, error) {
	if err := l.ensureLoaded(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset <= l.start.Load() {
		return nil, nil
	}
	if end := l.end.Load(); offset > end {
		return nil, fmt.Errorf("%s: start %d beyond the end %d: %w", l.path, offset, end,
			ErrOffsetOutOfRange)
	}
	raiseTo(&l.flush.proposedStart, offset)
	return &StartProposal{log: l, offset: offset, generation: l.flush.generation.Load()}, nil
}

// SaveStarts makes proposals for logs of the same directory durable, with one write and one sync.
func SaveStarts(proposals ...*StartProposal) error {
	if len(proposals) == 0 {
		return nil
	}
	d := proposals[0].log.dir
	if err := d.Offline(); err != nil {
		return err
	}
	states := make(map[string]state, len(proposals))
	for _, p := range proposals {
		if p.log.dir != d {
			return fmt.Errorf("%s: not a log of the directory %s", p.log.path, d.path)
		}
		if p.isValid() {
			states[p.log.name] = p.log.flush.checkpointState()
		}
	}
	if len(states) == 0 {
		return nil
	}
	err := d.journal.writeStates(states)
	if err == nil {
		err = d.journal.sync()
	}
	for _, p := range proposals {
		p.isSaved = err == nil
	}
	return d.fail("advance the log start offset", err)
}

// isValid reports whether the log was neither truncated nor closed since the proposal.
func (p *StartProposal) isValid() bool {
	return p.generation == p.log.flush.generation.Load() && !p.log.gone.Load()
}

// Publish moves the log start offset. It returns false instead if the proposal was not saved, or if the
// log was truncated or closed since the proposal.
func (p *StartProposal) Publish() bool {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	if !p.isSaved || !p.isValid() {
		return false
	}
	raiseTo(&p.log.start, p.offset)
	return true
}

// DeleteSegments deletes the segments that are completely below the new start, if it was published.
func (p *StartProposal) DeleteSegments() error {
	defer p.log.flush.blockSyncs()() // no other log can take the name of this one
	return p.deleteSegments()
}

func (p *StartProposal) deleteSegments() error {
	l := p.log
	l.mu.Lock()
	if !p.isSaved || !p.isValid() || l.start.Load() < p.offset {
		l.mu.Unlock()
		return nil
	}
	segs := l.view.Load().segs
	n := 0
	for n < len(segs)-1 && segs[n+1].base <= p.offset {
		n++
	}
	gone := l.cutFront(n)
	l.trimAborted()
	l.copyStart(p.offset, false)
	l.mu.Unlock()
	return l.fail("delete segments of", l.unlinkSegments(gone))
}

// addProposedStart raises the start in a state that is about to be written, for invariant 2.
func (f *flusher) addProposedStart(st *state) {
	if start := f.proposedStart.Load(); start > st.start {
		segs := f.log.view.Load().segs
		st.start, st.hints = start, withHint(st.hints, firstHint, firstHintOf(segs, start))
	}
}
