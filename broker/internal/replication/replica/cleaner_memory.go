package replica

import (
	"context"

	"weir/config"
	"weir/internal/sys/budget"
	"weir/wal"
)

// cleanerBuffers is how many buffers of the I/O size a compaction has: one to read, one for the
// records that it keeps, and two to write.
const cleanerBuffers = 4

// fitInto shrinks the defaults so that all threads fit into the pool. Explicit configs stay.
func (s *cleanerSettings) fitInto(pool *budget.Pool, l *config.Layers) {
	share := int64(pool.Largest() / max(1, s.threads))
	if !l.IsSet("log.cleaner.io.buffer.size") {
		s.ioBytes = int(min(int64(s.ioBytes), share/8/cleanerBuffers))
	}
	free := max(share-s.bufferBytes(), share/2)
	if most := free - free/32; s.mapBytes > most && !l.IsSet("log.cleaner.dedupe.buffer.size") {
		s.mapBytes, s.isReduced = most, true
	}
	s.growthBytes = min(max(free-s.mapBytes, s.mapBytes/32), s.mapBytes)
}

func (s *cleanerSettings) bufferBytes() int64 { return cleanerBuffers * int64(s.ioBytes) }

// withMemory calls compact when the memory for a job is reserved. If ctx ends first, it releases the
// job's claim.
func (c *cleaner) withMemory(ctx context.Context, job *cleanJob, compact func(*wal.Cleaner) error) error {
	s := c.settings()
	const most = budget.Unlimited >> 10 // the configs have no upper bound
	need := min(s.mapBytes, most) + min(s.growthBytes, most) + s.bufferBytes()
	lease, err := c.m.cfg.Budget.Compaction.ReserveAny(ctx, int(need))
	if err != nil {
		job.release()
		return err
	}
	defer lease.Release()
	memory := wal.NewCleaner(s.mapBytes, s.loadFactor, s.ioBytes)
	memory.LimitGrowth(s.growthBytes)
	return compact(memory)
}

// BufferBytes returns the size of a buffer for background reads: the usual one, or less if memory is
// limited. A dozen such buffers may be in use.
func (m *Manager) BufferBytes(usual int) int { return min(usual, m.cfg.Budget.Limits.Shared()/512) }
