package api

import (
	"context"

	"weir/internal/sys/budget"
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
	denied     int  // bytes that Reserve has denied
	hasTurn    bool // await has returned, and no records were converted since
	hasRecords bool // the response has converted records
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
	m.used, m.denied, m.hasTurn, m.hasRecords = 0, 0, false, false
	m.lease.Release()
}

// Reserve implements partition.Reservation. After await, it accepts one read of any size, so that
// every stored batch can be converted. If it denies the first read, it denies all: only an empty
// response waits for memory, so a busy partition would otherwise starve the first one.
func (m *recordMemory) Reserve(n int) bool {
	switch all := m.used + n; {
	case m.denied > 0 && !m.hasRecords:
		m.denied += n
		return false
	case m.pool == nil || all <= max(unreservedRecords, m.lease.Held()):
	case m.hasTurn:
		m.lease.Resize(all)
	case all > m.pool.BesideSpare() || !m.lease.TryResize(all):
		m.denied += n
		return false
	}
	m.used += n
	return true
}

// Settle implements partition.Reservation.
func (m *recordMemory) Settle(reserved, kept int) {
	m.used += kept - reserved
	m.hasTurn = m.hasTurn && kept == 0
	m.hasRecords = m.hasRecords || kept > 0
}

// await waits for n bytes, and reports whether it got them. m must hold nothing.
func (m *recordMemory) await(ctx context.Context, n int) bool {
	var err error
	m.lease, err = m.pool.ReserveAny(ctx, min(n, m.pool.BesideSpare()))
	m.hasTurn = err == nil
	return m.hasTurn
}

// trim makes the lease hold what the complete response uses.
func (m *recordMemory) trim() {
	if m.pool == nil || m.used <= unreservedRecords {
		m.lease.Release()
		return
	}
	m.lease.Resize(m.used)
}
