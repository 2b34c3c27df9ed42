package wal

import (
	"fmt"
	"sync/atomic"

	"weir/internal/syserr"
)

const (
	maxReserve   = 64 << 20
	maxAllowance = 256 << 20
)

// space prevents appends from using the last bytes of a file system, which the checkpoint, sidecars
// and truncation need. It does not query the file system each time: half of the free space above
// the reserve may be written before the next query.
type space struct {
	reserve   int64
	allowance atomic.Int64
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
	if s.reserve == 0 {
		s.reserve = min(maxReserve, st.Total/100)
	}
	d.opts.Disk.SetReserve(s.reserve)
	return nil
}

// allocate reserves n bytes. An error wraps ENOSPC and does not affect the state of the log.
func (s *space) allocate(d *Dir, n int64) error {
	if s.allowance.Add(-n) >= 0 {
		return nil
	}
	if s.queryFree(d, n) {
		return nil
	}
	return fmt.Errorf("%s: less than the reserve of %d bytes would remain free: %w", d.path,
		s.reserve, syserr.ErrNoSpace)
}

// queryFree queries the file system, and reports whether n bytes above the reserve are free.
func (s *space) queryFree(d *Dir, n int64) bool {
	if d.opts.ReserveBytes < 0 {
		return true
	}
	st, err := d.fs.Statfs(d.path)
	free := st.Usable - s.reserve
	if err != nil || free <= 0 || free < n {
		s.allowance.Store(0)
		return false
	}
	s.allowance.Store(min((free-n)/2, maxAllowance))
	return true
}
