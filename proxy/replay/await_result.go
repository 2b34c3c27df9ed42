package replay

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/response"
)

// A client retries if a cluster does not know a new topic or coordinator yet. A recording cannot
// retry, and all later responses would differ. The replay therefore waits until the topic or
// coordinator is available.

// awaitResult waits until the result of a request is available. It returns the response to compare,
// which is now or a later response.
func (p *player) awaitResult(ctx context.Context, req kmsg.Request, was, now kmsg.Response) kmsg.Response {
	switch created := now.(type) {
	case *kmsg.CreateTopicsResponse:
		if !req.(*kmsg.CreateTopicsRequest).ValidateOnly {
			p.awaitTopics(ctx, created)
		}
	case *kmsg.FindCoordinatorResponse:
		if coordinatorIsAvailable(was) && !coordinatorIsAvailable(now) {
			if later := p.repeatUntil(ctx, p.addr, req, coordinatorIsAvailable); later != nil {
				return later
			}
		}
	}
	return now
}

// awaitTopics waits until each broker knows the topics that were created.
func (p *player) awaitTopics(ctx context.Context, created *kmsg.CreateTopicsResponse) {
	q := kmsg.NewPtrMetadataRequest()
	q.Version = 4
	for _, t := range created.Topics {
		if t.ErrorCode == 0 {
			q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &t.Topic})
		}
	}
	if len(q.Topics) == 0 {
		return
	}
	addrs := map[string]bool{}
	for _, addr := range p.brokers {
		addrs[addr] = true
	}
	if len(addrs) == 0 {
		addrs[p.addr] = true
	}
	for addr := range addrs {
		p.repeatUntil(ctx, addr, q, haveLeaders)
	}
}

// haveLeaders reports whether all topics in a response exist and have leaders.
func haveLeaders(r kmsg.Response) bool {
	for _, t := range r.(*kmsg.MetadataResponse).Topics {
		if t.ErrorCode != 0 {
			return false
		}
		for _, partition := range t.Partitions {
			if partition.Leader < 0 || partition.ErrorCode != 0 {
				return false
			}
		}
	}
	return true
}

func coordinatorIsAvailable(r kmsg.Response) bool {
	m := r.(*kmsg.FindCoordinatorResponse)
	for _, c := range m.Coordinators {
		if c.ErrorCode == int16(protocol.CoordinatorNotAvailable) {
			return false
		}
	}
	return m.ErrorCode != int16(protocol.CoordinatorNotAvailable)
}

// repeatUntil repeats a request until accept returns true for the response, or until
// responseTimeout has passed. It returns nil if no response was accepted.
func (p *player) repeatUntil(
	ctx context.Context, addr string, req kmsg.Request, accept func(kmsg.Response) bool,
) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	nc, err := p.dial(ctx, "tcp", addr)
	if err != nil {
		return nil
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("weir-replay"))
	frame, err := protocol.AppendRequest(nil, formatter, req, 0)
	if err != nil {
		return nil
	}
	for {
		if _, err := nc.Write(frame); err != nil {
			return nil
		}
		resp, err := response.Read(nc, req, 0, response.MaxSize)
		if err != nil {
			return nil
		}
		if accept(resp) {
			return resp
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return nil
		}
	}
}
