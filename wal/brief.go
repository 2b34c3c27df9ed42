package wal

import (
	"io/fs"
	"sync"

	"weir/wal/vfs"
)

// slots limits how many operations of one directory run concurrently. Directories have their own,
// so that a hung disk stops no other. A nil value has no limit.
type slots struct {
	total int         // of all directories
	files *cacheShare // has up to two members for each directory in use

	mu    sync.Mutex
	freed sync.Cond
	used  int
}

func newSlots(total int, files *cacheShare) *slots {
	s := &slots{total: total, files: files}
	s.freed.L = &s.mu
	return s
}

// take waits for a slot and returns s. The caller must not hold one already.
func (s *slots) take() *slots {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		for s.used >= max(minFiles, s.total/max(1, int(s.files.count.Load()+1)/2)) {
			s.freed.Wait()
		}
		s.used++
	}
	return s
}

func (s *slots) release() {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.used--
		s.freed.Signal()
	}
}

// briefFS limits the descriptors that are open for a single operation. The holder of a slot waits
// for nothing but the disk.
type briefFS struct {
	vfs.FS
	slots *slots
}

// takeBrief waits until the caller may open a file of fsys briefly.
func takeBrief(fsys vfs.FS) *slots {
	b, _ := fsys.(briefFS)
	return b.slots.take()
}

func (b briefFS) ReadDir(name string) ([]fs.DirEntry, error) {
	defer b.slots.take().release()
	return b.FS.ReadDir(name)
}

func (b briefFS) SyncDir(name string) error {
	defer b.slots.take().release()
	return b.FS.SyncDir(name)
}
