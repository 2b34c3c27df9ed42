package wal

import (
	"sync"
	"sync/atomic"
)

// pins lets planned reads outlive their segment. A pin costs no descriptor while the file can be
// opened by its name. Before the file loses that, it is opened for the pins. Dir.retired limits such
// files: beyond the limit, the reads that have been idle fail.
type pins struct {
	// isCut is set before the file is truncated, after which other records may take its positions.
	isCut atomic.Bool

	mu        sync.Mutex // comes before segment.fdMu
	count     int32
	isRetired bool
	file      *readFile // nil unless the segment is retired and pinned
}

// pin keeps the segment readable until unpin. f is its file.
func (s *segment) pin(f *readFile) {
	p := &s.pins
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count++
	if p.isRetired && p.file == nil {
		f.refs.Add(1)
		p.file = f
		s.dir.retired.add(s, 1)
	}
}

func (s *segment) unpin() {
	p := &s.pins
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.count--; p.count == 0 && p.file != nil {
		s.dir.retired.remove(s)
		p.file.release()
		p.file = nil
	}
}

// retireSegments must be called before the files of segments are removed or replaced, and before
// the segments are closed. It does no harm if they stay.
func retireSegments(segs ...*segment) {
	for _, s := range segs {
		p := &s.pins
		p.mu.Lock()
		p.isRetired = true
		if p.count > 0 && p.file == nil {
			if f, err := s.acquire(); err == nil { // otherwise, the reads report it
				p.file = f
				s.dir.retired.add(s, 1)
			}
		}
		p.mu.Unlock()
	}
}

// retire is retireSegments for a whole log. The caller holds its mutex.
func (l *Log) retire() {
	if v := l.view.Load(); v != nil {
		retireSegments(v.segs...)
	}
}

// acquirePinned is acquire for the holder of a pin.
func (s *segment) acquirePinned() (*readFile, error) {
	p := &s.pins
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.isCut.Load():
		return nil, errGone
	case p.file == nil:
		return s.acquire()
	}
	s.hot.Store(true)
	p.file.refs.Add(1)
	return p.file, nil
}

// evictRetired closes the file for clockCache. It never waits.
func (s *segment) evictRetired() bool {
	p := &s.pins
	if !p.mu.TryLock() {
		return false
	}
	defer p.mu.Unlock()
	p.file.release()
	p.file = nil
	return true
}
