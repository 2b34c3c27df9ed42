package cluster

import (
	"context"
	"sync"
	"time"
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
}

// context returns a context for a record, which ends after that time or a little earlier. Many
// records share it, because a timer for each of them would be slow.
func (p *patience) context(within time.Duration) context.Context {
	now := time.Now()
	p.lock.Lock()
	defer p.lock.Unlock()
	if now.After(p.until) {
		ctx, cancel := context.WithTimeout(context.Background(), within)
		context.AfterFunc(ctx, cancel)
		p.current = ctx
		p.until = now.Add(renewEvery)
	}
	return p.current
}
