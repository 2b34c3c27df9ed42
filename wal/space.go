package wal

import (
	"fmt"
	"sync/atomic"
	"time"

	"weir/internal/sys/syserr"
	"weir/internal/text/repeats"
)

const (
	maxReserve   = 64 << 20
	maxAllowance = 256 << 20
)

// space prevents appends from using the last bytes of a file system, which the checkpoint, sidecars
// and truncation need. It does not query the file system each time: half of the free space above
// the reserve may be written before the next query.
//
// If the space is memory, no write ever fails, so nothing else stops appends. The allowance is then
// small, because the heap and other directories take from the same space.
type space struct {
	reserve int64
	// segmentBytes limits segments if the space is memory, and is 0 otherwise. Retention and
	// compaction free nothing while all records are in active segments.
	segmentBytes int64

	allowance atomic.Int64
	appending atomic.Int64 // bytes that are allocated, but that a query may not show yet
	warned    repeats.Filter
}

func (s *space) init(d *Dir) error {
	s.reserve = d.opts.ReserveBytes
	if s.reserve < 0 {
		s.reserve = 0
		s.allowance.Store(1 << 62)
		return nil
	}
	st, err := d.fs.Statfs(d.path)
	if err != nil {
		return fmt.Errorf("log directory: %w", err)
	}
	reserve := st.Total / 100
	if st.IsMemory {
		size := st.Total - st.Uncharged
		reserve = size / 20 // see Policy.UsesReserve
		s.segmentBytes = max(size/32, 1<<20)
		d.log.Info("log directory is on a tmpfs, so the memory limit determines its size", "size_mib", size>>20)
	}
	if s.reserve == 0 {
		s.reserve = min(maxReserve, reserve)
	}
	d.opts.Disk.SetReserve(s.reserve)
	return nil
}

// allocate reserves n bytes. An error wraps ENOSPC and does not affect the state of the log.
//
// If the space is memory, it may use the reserve: a rewritten segment returns its space, and nothing
// else frees that of a compacted log.
func (s *space) allocate(d *Dir, n int64) error {
	if s.allowance.Add(-n) >= 0 {
		return nil
	}
	return s.query(d, n, true)
}

// beginAppend is allocate for an append, of which many run concurrently. Unless it fails, endAppend
// must follow the write.
func (s *space) beginAppend(d *Dir, n int64, usesReserve bool) error {
	s.appending.Add(n)
	if s.allowance.Add(-n) >= 0 {
		return nil
	}
	err := s.query(d, 0, usesReserve)
	if err != nil {
		s.endAppend(n)
	}
	return err
}

func (s *space) endAppend(n int64) { s.appending.Add(-n) }

// query queries the file system, and returns an error unless n bytes above the reserve are free,
// beside those of running appends.
func (s *space) query(d *Dir, n int64, usesReserve bool) error {
	if d.opts.ReserveBytes < 0 {
		return nil
	}
	n += s.appending.Load() // first, so that an append that ends meanwhile is not missed
	st, err := d.fs.Statfs(d.path)
	if left := st.Usable - s.reserve - n; err == nil && left >= 0 {
		if st.IsMemory {
			left /= 32
		}
		s.allowance.Store(min(left/2, maxAllowance))
		return nil
	}
	s.allowance.Store(0)
	switch {
	case !st.IsMemory:
		return fmt.Errorf("%s: less than the reserve of %d bytes would remain free: %w", d.path,
			s.reserve, syserr.ErrNoSpace)
	case usesReserve && st.Usable > n:
		return nil
	}
	if s.warned.IsNew(d.opts.Now(), time.Minute, "full") {
		d.log.Warn("log directory is full: it is on a tmpfs, whose files count toward the memory limit. Writes fail "+
			"until there is space: delete records or topics, raise the memory limit, or use a volume on a disk",
			"used_mib", (st.Total-st.Uncharged-st.Usable)>>20)
	}
	return fmt.Errorf("%s: the tmpfs has used its part of the memory limit: %w", d.path, syserr.ErrNoSpace)
}
