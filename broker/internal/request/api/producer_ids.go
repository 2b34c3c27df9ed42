package api

import (
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// producerIDs allocates producer ids from blocks that the controller assigns to this broker. It
// requests the next block before the current one is used up. The rest of a block is lost when the
// process ends, so that no id is used twice. The zero value has no ids.
type producerIDs struct {
	mu       sync.Mutex
	use      idBlock     // requests a block from the controller
	size     int64       // the size of the current block
	next     idBlock     // the block after the current one
	fetching *blockFetch // the pending request for a block, or nil
}

// idBlock holds the ids from first up to, but not including, end.
type idBlock struct{ first, end int64 }

func (b *idBlock) left() int64 { return b.end - b.first }

// producerIDRange is the number of ids in a range. A cluster that takes over the records of another
// one goes on with the ids of a new range, because ids of the old one can be in these records.
const producerIDRange = 1 << 32

// dropBefore empties the block if it begins below an id.
func (b *idBlock) dropBefore(id int64) {
	if b.first < id {
		*b = idBlock{}
	}
}

// blockFetch is a request for a block. failed is valid once done is closed.
type blockFetch struct {
	done   chan struct{}
	failed bool
}

// takeBlock returns up to n ids. It requests the next block when nine tenths of the current one are
// used. If no ids are left, it returns the pending request to wait for.
func (p *producerIDs) takeBlock(s *Server, n int64) (ids idBlock, coming *blockFetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	img := s.Image()
	lowest := max(img.NextProducerID()/producerIDRange*producerIDRange, img.RecoveredProducerID())
	p.use.dropBefore(lowest)
	p.next.dropBefore(lowest)
	if p.use.left() == 0 && p.next.left() > 0 {
		p.use = p.next
		p.size = p.next.left()
		p.next = idBlock{}
	}
	if p.next.left() == 0 && p.use.left() <= p.size/10 && p.fetching == nil {
		f := &blockFetch{done: make(chan struct{})}
		p.fetching = f
		respondLater(s.Log, func() Response {
			p.fetchBlock(s, f)
			return nil
		})
	}
	ids = idBlock{p.use.first, p.use.first + min(n, p.use.left())}
	p.use.first = ids.end
	return ids, p.fetching
}

// waitForBlock returns ids as soon as there are any. It gives up after a time limit, or if the
// controller refuses.
func (p *producerIDs) waitForBlock(
	s *Server, n int64, coming *blockFetch, limit time.Duration,
) (ids idBlock) {
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for {
		select {
		case <-coming.done:
			if coming.failed {
				return idBlock{}
			}
		case <-timeout.C:
			return idBlock{}
		}
		// other requests may have used the new block; the next one is on its way
		if ids, coming = p.takeBlock(s, n); ids.left() > 0 {
			return ids
		}
	}
}

// ProducerIDs allocates up to n consecutive producer ids, starting with first. It may wait for the
// controller.
func (s *Server) ProducerIDs(n int64) (first, count int64, err error) {
	ids, coming := s.producers.takeBlock(s, n)
	if ids.left() == 0 {
		ids = s.producers.waitForBlock(s, n, coming, producerIDWait)
	}
	if ids.left() == 0 {
		return 0, 0, protocol.CoordinatorLoadInProgress
	}
	return ids.first, ids.left(), nil
}

// PrepareProducerIDs requests the first block before a client needs it, and returns at once. In a
// cluster a block must reach two disks before it is valid. On busy disks, this could delay the
// first record of a producer by half a second.
func (s *Server) PrepareProducerIDs() { s.producers.takeBlock(s, 0) }

// fetchBlock requests a block from the controller.
func (p *producerIDs) fetchBlock(s *Server, f *blockFetch) {
	b, err := p.allocate(s)
	if err != nil {
		s.Log.Warn("the controller allocated no producer ids", "error", err.Error())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = b
	p.fetching = nil
	f.failed = err != nil
	close(f.done)
}

// allocate sends the request for a block of producer ids.
func (p *producerIDs) allocate(s *Server) (idBlock, error) {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID = s.NodeID
	req.BrokerEpoch = -1
	if b := s.Image().Broker(s.NodeID); b != nil {
		req.BrokerEpoch = b.Epoch
	}
	resp, err := submit[*kmsg.AllocateProducerIDsResponse](s.Controller, s.forwardTimeout(), req)
	switch {
	case err != nil:
		return idBlock{}, err
	case resp.ErrorCode != 0:
		return idBlock{}, protocol.Code(resp.ErrorCode)
	case resp.ProducerIDLen <= 0:
		return idBlock{}, errors.New("the controller allocated an empty block of producer ids")
	}
	return idBlock{resp.ProducerIDStart, resp.ProducerIDStart + int64(resp.ProducerIDLen)}, nil
}
