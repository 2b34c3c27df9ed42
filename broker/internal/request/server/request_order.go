package server

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Invariant: a request sees the effects of every earlier request on its connection. A handler that
// returns its response has had all its effects. One that returns an api.Pending has had them when
// Wait returns, so the next request stays unread until then. mayOverlap and isMultiplexed have the
// exceptions.

// mayOverlap reports whether a request may start while the response to an earlier one is pending.
// Only a Produce may, in two cases:
//
//   - After a Produce, which has appended its records and only waits for the followers. If it has
//     not, the handler queues the later request behind it.
//   - After a Fetch, which changes nothing that a Produce reads. A client that produces and
//     consumes on one connection would otherwise wait for the end of each long poll.
func mayOverlap(earlier, later kmsg.Key) bool {
	return later == kmsg.Produce && (earlier == kmsg.Produce || earlier == kmsg.Fetch)
}

// isMultiplexed reports whether a request is one of many that a broker sends on one connection for
// different transactions or share groups. They are independent, and each waits for replication, so
// later requests do not wait for them.
func isMultiplexed(h protocol.Header) bool {
	switch kmsg.Key(h.Key) {
	case kmsg.AddPartitionsToTxn, kmsg.WriteTxnMarkers, kmsg.InitializeShareGroupState,
		kmsg.ReadShareGroupState, kmsg.WriteShareGroupState, kmsg.DeleteShareGroupState,
		kmsg.ReadShareGroupStateSummary:
		return isNode(h.ClientID)
	}
	return false
}

// waitForTurn waits until the next request may start. It returns false if there will be no further
// request.
func (c *conn) waitForTurn() bool {
	if c.queue.pending.Load() == 0 {
		return true
	}
	next, err := c.reader.peekKey()
	if err != nil && !answersBefore(err) {
		c.logEnd(err)
		return false
	}
	c.session.InterruptFor(next) // also if it may overlap, because its response would wait
	return mayOverlap(c.lastPending, next) || c.waitForPending()
}

// waitForPending waits until no response is pending. It returns false if there will be no further
// request.
func (c *conn) waitForPending() bool {
	c.queue.setDraining(true)
	ok := c.waitForQueue()
	c.queue.setDraining(false)
	return ok
}

// isNextBlocked reports whether the API key of the next request has been read, and the request must
// wait for a pending response. It does not block.
func (c *conn) isNextBlocked() bool {
	if c.queue.pending.Load() == 0 || c.reader.w-c.reader.r < keyEnd {
		return false
	}
	return !mayOverlap(c.lastPending, c.reader.bufferedKey())
}

// keyEnd is the size of a frame's length and API key.
const keyEnd = 6

// noKey stands for a request that is missing or has an invalid length, which nextFrame reports.
const noKey kmsg.Key = -1

// peekKey waits for the API key of the next request, and returns it without consuming it.
func (f *frameReader) peekKey() (kmsg.Key, error) {
	if err := f.fill(4); err != nil {
		return noKey, err
	}
	if size := int(int32(binary.BigEndian.Uint32(f.buf.B[f.r:]))); size < 2 || size > f.max {
		return noKey, nil
	}
	if err := f.fill(keyEnd); err != nil {
		return noKey, err
	}
	return f.bufferedKey(), nil
}

func (f *frameReader) bufferedKey() kmsg.Key {
	return kmsg.Key(binary.BigEndian.Uint16(f.buf.B[f.r+4:]))
}
