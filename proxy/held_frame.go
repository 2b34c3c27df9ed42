package proxy

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/proxy/filter"
)

// freeBytes is the size up to which a frame or its decoded form does not count against a budget.
const freeBytes = 16 << 10

// heldFrame is a frame that is in memory as a whole.
type heldFrame struct {
	withLength []byte // the frame with its length prefix
	content    []byte // the frame without it
	header     []byte // the header of a decoded request
	outdated   bool   // the decoded request was changed

	source *source
	pooled *buffer.Buffer // nil if the frame is in the source's buffer

	memory                               *memoryBudgets
	frameLease, decodedLease, addedLease budget.Lease
	ctx                                  context.Context
}

// readFrame reads a whole frame of size bytes, whose length has been peeked at. Until release, the
// caller may only call flush on the source.
func (s *source) readFrame(ctx context.Context, size int, memory *memoryBudgets) (*heldFrame, error) {
	h := &heldFrame{source: s, memory: memory, ctx: ctx}
	if 4+size <= peekBytes {
		b, err := s.peek(4 + size)
		if err != nil {
			return nil, err
		}
		h.withLength = b[: 4+size : 4+size]
		h.content = h.withLength[4:]
		return h, nil
	}
	// Bytes that other requests wait for must not wait for memory.
	if err := s.flush(); err != nil {
		return nil, err
	}
	if err := memory.grow(ctx, memory.frames, &h.frameLease, memory.copies*(4+size)); err != nil {
		return nil, err
	}
	h.pooled = buffer.Get(4 + size)
	h.withLength = h.pooled.B[:4+size]
	h.content = h.withLength[4:]
	if err := s.readFullWithin(h.withLength, memory.stallTimeout); err != nil {
		h.release()
		return nil, err
	}
	return h, nil
}

// Reserve implements protocol.Memory.
func (h *heldFrame) Reserve(bytes int) error {
	if bytes <= freeBytes {
		return nil
	}
	return h.memory.grow(h.ctx, h.memory.decoded, &h.decodedLease, bytes)
}

// Add implements filter.Memory.
func (h *heldFrame) Add(ctx context.Context, bytes int) error {
	err := h.memory.grow(ctx, h.memory.added, &h.addedLease, bytes)
	switch {
	case errors.Is(err, budget.ErrTooLarge) && ctx.Err() == nil:
		return filter.Refuse(protocol.MessageTooLarge, err.Error())
	case err != nil:
		return fmt.Errorf("%w: %d bytes did not become free in time", errBudget, bytes)
	}
	return nil
}

// TryAdd implements filter.Memory.
func (h *heldFrame) TryAdd(bytes int) bool {
	if h.addedLease.Held() == 0 {
		h.addedLease = h.memory.added.Empty()
	}
	return h.addedLease.TryResize(h.addedLease.Held() + bytes)
}

// release removes the frame from its source and gives its memory back. Further calls do nothing.
func (h *heldFrame) release() {
	if h.withLength == nil {
		return
	}
	if h.pooled == nil {
		// The next use of the source returns the error of a failed flush again.
		_ = h.source.dropPeeked(len(h.withLength))
	}
	h.pooled.Release()
	h.pooled = nil
	h.frameLease.Release()
	h.decodedLease.Release()
	h.addedLease.Release()
	*h = heldFrame{}
}

// message is a request or a response.
type message interface{ AppendTo([]byte) []byte }

// writeMessage sends a header and a message as one frame, and returns the number of bytes sent.
func (h *heldFrame) writeMessage(to *sink, header []byte, m message) (int, error) {
	out := buffer.Get(max(len(h.withLength)+256, estimateSize(m)))
	defer out.Release()
	b, err := protocol.Append(append(out.B[:4], header...), m)
	if err != nil {
		return 0, err
	}
	if len(b)-4 > math.MaxInt32 {
		return 0, fmt.Errorf("%w: the rewritten frame has %d bytes",
			protocol.ErrMalformed, len(b)-4)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return len(b), h.write(to, b)
}

// write writes b after the bytes that the source has marked.
func (h *heldFrame) write(to *sink, b []byte) error {
	if err := h.source.flush(); err != nil {
		return err
	}
	return to.writeWithin(b, h.stallTimeout())
}

// stallTimeout returns the timeout for writes while the frame holds memory of a budget; 0 means no
// timeout.
func (h *heldFrame) stallTimeout() time.Duration {
	if h.frameLease.Held()+h.decodedLease.Held()+h.addedLease.Held() == 0 {
		return 0
	}
	return h.memory.stallTimeout
}
