package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/security/web"
)

// renewEvery is how long records share a context.
const renewEvery = time.Second

// patience ends the wait for brokers that do not answer. The client of the API waits for the answer
// to each record, so a record must not wait until a broker is back. The timeout of the Kafka client
// is no help: it begins at the timestamp of a record, which can be long ago.
type patience struct {
	lock    sync.Mutex
	current context.Context
	until   time.Time
	parent  context.Context // of all waiting records; nil before the first and after abort
	abort   context.CancelCauseFunc
}

// context returns a context for a record, which ends after that time or a little earlier. Many
// records share it, because a timer for each of them would be slow.
func (p *patience) context(within time.Duration) context.Context {
	now := time.Now()
	p.lock.Lock()
	defer p.lock.Unlock()
	if now.After(p.until) {
		if p.parent == nil {
			p.parent, p.abort = context.WithCancelCause(context.Background())
		}
		ctx, cancel := context.WithTimeout(p.parent, within)
		context.AfterFunc(ctx, cancel)
		p.current = ctx
		p.until = now.Add(renewEvery)
	}
	return p.current
}

// OnBrokerConnect implements kgo.HookBrokerConnect. It fails the waiting records at the connection limit,
// because the Kafka client would retry them until their timeout, and then not say why.
func (p *patience) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	p.lock.Lock()
	defer p.lock.Unlock()
	if p.parent != nil && errors.Is(err, web.ErrConnectionLimit) {
		p.abort(err)
		p.parent, p.until = nil, time.Time{}
	}
}
