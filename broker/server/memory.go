package server

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/api"
	"weir/config"
	"weir/protocol"
)

// errMemory closes a connection if there was no memory for its request or response within the time
// limit.
var errMemory = errors.New("too many bytes of requests and responses in flight")

// memory limits the bytes that all connections together hold for requests and responses. It has
// six limits:
//
//   - total counts frames larger than uncountedBytes, as their bytes arrive. A frame that would
//     exceed it waits for others to finish, and fails after waitForMemory.
//   - ahead counts bytes that the length of a frame announces, but that have not arrived yet. A
//     client can announce any length without sending data, so this limit is low. Beyond it, the
//     buffer of a frame only grows as the bytes arrive.
//   - decoded counts the memory of decoded requests, which can be many times the size of their
//     frames. It is separate from total to prevent deadlocks: a request that holds decoded memory
//     does not wait for data from clients, so it soon releases the memory.
//   - answers counts the memory of responses while handlers build them, and then until they are
//     written. If a response can be many times as large as its request, the handler reserves memory
//     before it starts, and may have to wait. Memory for a response that already exists is counted
//     without waiting, and may exceed the limit.
//   - records counts the records that responses hold in memory. A Fetch reads small batches into
//     memory, and sends large ones directly from the log. Nothing waits for this limit. Beyond it,
//     each further response to a client contains at most fewRecordBytes bytes of records.
//   - queued counts the responses that wait behind an earlier response of the same connection. When
//     the limit is reached, each connection has only one request in progress, and its other
//     requests stay unread.
//
// A request that waits for total or answers never has to wait for an idle client: see progress.go.
type memory struct {
	// How much is left of the limits that need no lock. Below 0, the limit is exceeded.
	queued, records atomic.Int64
	// blocked counts the connections of a crowd whose next request waits for a pending response.
	blocked atomic.Int32

	mu sync.Mutex // guards the fields below

	// How much is left of the other limits.
	total, ahead, decoded, answers int64

	exceeded       bool          // a frame has taken more than was left of total
	waiting        int           // goroutines that wait for freed
	waitForTotal   int           // goroutines that wait for a part of total
	waitForAnswers int           // goroutines that wait for a part of answers
	freed          chan struct{} // closed when memory is given back

	// onShortage is called when a goroutine begins to wait, and when answers is below 0. It must
	// not block.
	onShortage func()
}

// The limits, in the order of the comment above. The limit for total is a setting.
const (
	uncountedBytes    = 16 << 10 // smaller frames and responses are not counted
	maxAheadBytes     = 32 << 20
	newcomerBytes     = 4 << 20 // of maxAheadBytes, for clients without a large frame yet
	maxDecodedBytes   = 4 * protocol.MaxDecoded
	maxAnswerBytes    = 2 * api.MaxAnswer
	maxRecordBytes    = 16 << 20
	fewRecordBytes    = 64 << 10 // for each response beyond maxRecordBytes
	readReservation   = 1 << 20  // counted for a response while its handler reads records
	maxAllQueuedBytes = 8 << 20
	maxBlocked        = 256 // connections that wait with a buffer of unread requests

	waitForMemory = 10 * time.Second
)

func newMemory(total int64) *memory {
	m := &memory{
		total:      total,
		ahead:      maxAheadBytes,
		decoded:    maxDecodedBytes,
		answers:    maxAnswerBytes,
		onShortage: func() {},
		freed:      make(chan struct{}),
	}
	m.queued.Store(maxAllQueuedBytes)
	m.records.Store(maxRecordBytes)
	return m
}

// requestMemory returns the limit for large frames. This is queued.max.request.bytes if it is set,
// and otherwise enough for several frames of the maximum size.
func requestMemory(s *config.Static, maxFrame int) int64 {
	if n := s.Int64("queued.max.request.bytes"); n > 0 {
		return max(n, int64(maxFrame)+4)
	}
	return min(max(512<<20, 3*int64(maxFrame)), math.MaxInt64)
}

// reserveAhead reserves n bytes that have not arrived yet, if enough are left. proven is set if the
// client has sent a frame of that size before. All other clients share newcomerBytes, so that many
// clients that only send lengths take almost no memory.
func (m *memory) reserveAhead(n int, proven bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	left := m.ahead
	if !proven {
		left -= maxAheadBytes - newcomerBytes
	}
	if left < int64(n) {
		return false
	}
	m.ahead -= int64(n)
	return true
}

// releaseAhead gives back what reserveAhead took.
func (m *memory) releaseAhead(n int) {
	m.mu.Lock()
	m.ahead += int64(n)
	m.mu.Unlock()
}

// takeFrame takes n bytes of total, and waits for them if it must. holds is set if the frame
// already holds memory. If all memory belonged to frames that wait for more, none of them could
// ever end. So one such frame at a time may exceed the limit. *beyond is true while the frame does.
func (m *memory) takeFrame(n int, holds bool, beyond *bool, closed <-chan struct{}) error {
	if !holds {
		beyond = nil
	}
	return m.takeOrWait(&m.total, &m.waitForTotal, n, beyond, closed)
}

// giveFrame returns the memory of a frame.
func (m *memory) giveFrame(n int, beyond *bool) {
	if *beyond {
		m.mu.Lock()
		m.exceeded, *beyond = false, false
		m.mu.Unlock()
	}
	m.giveBack(&m.total, n)
}

// takeDecoded takes n bytes of decoded. It waits for them if it must.
func (m *memory) takeDecoded(n int, closed <-chan struct{}) error {
	return m.takeOrWait(&m.decoded, new(int), n, nil, closed)
}

// takeAnswer takes n bytes of answers. It waits for them if it must.
func (m *memory) takeAnswer(n int, closed <-chan struct{}) error {
	return m.takeOrWait(&m.answers, &m.waitForAnswers, n, nil, closed)
}

// forceReserveResponse takes n bytes for a response that exists already, without waiting. A
// negative n gives bytes back.
func (m *memory) forceReserveResponse(n int) {
	if n <= 0 {
		m.giveBack(&m.answers, -n)
		return
	}
	m.mu.Lock()
	m.answers -= int64(n)
	short := m.answers < 0
	m.mu.Unlock()
	if short {
		m.onShortage()
	}
}

// countRecords counts n more bytes of records that a response holds in memory, or less if n is
// negative.
func (m *memory) countRecords(n int) {
	m.records.Add(-int64(n))
}

// beginRead reserves readReservation, because handlers may read records for many responses at the
// same time. The result is the limit for the records in the response, in bytes.
func (m *memory) beginRead() int32 {
	if m.records.Add(-readReservation) < -readReservation {
		return fewRecordBytes
	}
	return math.MaxInt32
}

// queuesAreFull reports whether the limit for queued responses is reached.
func (m *memory) queuesAreFull() bool { return m.queued.Load() <= 0 }

// manyAreBlocked reports whether connections must not read ahead of the next request's API key,
// because each would keep its buffer while it waits.
func (m *memory) manyAreBlocked() bool { return m.blocked.Load() > maxBlocked }

// isTight reports whether each connection may have only one request in progress.
func (m *memory) isTight() bool {
	if m.queuesAreFull() {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.answers <= 0
}

// waitingFor reports whether goroutines wait for memory of requests, and for memory of responses.
func (m *memory) waitingFor() (total, answers bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.waitForTotal > 0, m.waitForAnswers > 0 || m.answers < 0
}

// takeOrWait takes n bytes of a limit when they are left. While it waits for them, waiters counts
// it. If beyond is not nil, it exceeds the limit instead of waiting, unless another frame does.
func (m *memory) takeOrWait(
	left *int64, waiters *int, n int, beyond *bool, closed <-chan struct{},
) error {
	var timeout <-chan time.Time
	for {
		m.mu.Lock()
		exceeds := *left < int64(n)
		if !exceeds || beyond != nil && (*beyond || !m.exceeded) {
			*left -= int64(n)
			if exceeds {
				m.exceeded, *beyond = true, true
			}
			m.mu.Unlock()
			return nil
		}
		m.waiting++
		freed := m.freed
		if timeout == nil {
			*waiters++
		}
		m.mu.Unlock()
		if timeout == nil {
			t := time.NewTimer(waitForMemory)
			defer t.Stop()
			timeout = t.C
			defer func() {
				m.mu.Lock()
				*waiters--
				m.mu.Unlock()
			}()
			m.onShortage()
		}
		select {
		case <-freed:
		case <-closed:
			return errMemory
		case <-timeout:
			return errMemory
		}
	}
}

// giveDecoded returns n bytes to decoded.
func (m *memory) giveDecoded(n int) { m.giveBack(&m.decoded, n) }

// giveBack returns n bytes to a limit and wakes the goroutines that wait.
func (m *memory) giveBack(left *int64, n int) {
	m.mu.Lock()
	*left += int64(n)
	if m.waiting > 0 {
		m.waiting = 0
		close(m.freed)
		m.freed = make(chan struct{})
	}
	m.mu.Unlock()
}
