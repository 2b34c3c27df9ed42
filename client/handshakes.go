package client

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/handshake"
)

// handshakes passes the steps of a client's new connections to its timeouts. kgo shares connections, so
// any request may be waiting for them.
type handshakes struct {
	waiting sync.Map // the keys are contexts
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (h *handshakes) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	took := e.DurationE2E()
	switch k := kmsg.Key(key); {
	case e.Err() != nil:
		return
	case k == kmsg.ApiVersions:
		took *= 3 // it also stands for TCP and TLS, which have no hook of their own
	case k != kmsg.SASLHandshake && k != kmsg.SASLAuthenticate:
		return
	}
	for ctx := range h.waiting.Range {
		handshake.Completed(ctx.(context.Context), took)
	}
}

// WithTimeout is like context.WithTimeout, but does not count the handshakes of the client's new
// connections. limit must exceed three round trips.
func (c *caller) WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := handshake.WithTimeout(ctx, limit)
	if h := c.handshakes; h != nil {
		h.waiting.Store(ctx, nil)
		context.AfterFunc(ctx, func() { h.waiting.Delete(ctx) })
	}
	return ctx, cancel
}
