package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// markerWait is a pending result, and its position in the response.
type markerWait struct {
	producer, topic, part int
	done                  <-chan struct{}
	code                  func() protocol.Code
}

// settled stores the result if it has arrived.
func (w *markerWait) settled(p *kmsg.WriteTxnMarkersResponseMarkerTopicPartition) bool {
	select {
	case <-w.done:
		p.ErrorCode = int16(w.code())
		return true
	default:
		return false
	}
}

// awaitMarkers waits for all results until the deadline, and stores them in the response.
func (s *Server) awaitMarkers(
	ctx context.Context, resp *kmsg.WriteTxnMarkersResponse, waits []markerWait,
	deadline time.Time,
) {
	ctx, cancel := context.WithTimeout(ctx, deadline.Sub(s.Now()))
	defer cancel()
	for _, w := range waits {
		code := protocol.RequestTimedOut
		select {
		case <-w.done:
			code = w.code()
		default:
			select {
			case <-w.done:
				code = w.code()
			case <-ctx.Done():
			}
		}
		resp.Markers[w.producer].Topics[w.topic].Partitions[w.part].ErrorCode = int16(code)
	}
}
