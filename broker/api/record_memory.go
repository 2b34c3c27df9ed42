package api

import (
	"weir/internal/budget"
	"weir/protocol/record"
)

const (
	// unreservedRecords is the memory for records that counts as part of a connection.
	unreservedRecords = 8 << 10
	// The most that a response keeps in memory. It is enough for the usual reads at the end of logs,
	// and for the records that a member of a share group usually acquires.
	maxKeptByFetch      = 256 << 10
	maxKeptByShareFetch = 1 << 20
)

// recordMemory is the record.Allowance of a response. Small batches that it has no memory for are
// read again while they are sent.
type recordMemory struct {
	pool       *budget.Pool // nil without a budget
	lease      budget.Lease
	used, most int
}

func (s *Server) newRecordMemory(most int) recordMemory {
	if s.Budget == nil {
		return recordMemory{}
	}
	return recordMemory{pool: s.Budget.Records, lease: s.Budget.Records.Empty(), most: most}
}

// allowance returns m, or nil without a budget.
func (m *recordMemory) allowance() record.Allowance {
	if m.pool == nil {
		return nil
	}
	return m
}

// Take implements record.Allowance.
func (m *recordMemory) Take(n int) bool {
	n += m.used
	if n > max(unreservedRecords, m.lease.Held()) {
		most := min(m.most, m.pool.Spare())
		if n > most || !m.lease.TryResize(min(2*n, most)) {
			return false
		}
	}
	m.used = n
	return true
}

// Reset implements record.Allowance.
func (m *recordMemory) Reset() {
	m.used = 0
	m.lease.Release()
}
