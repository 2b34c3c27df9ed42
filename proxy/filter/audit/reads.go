package audit

import (
	"context"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/proxy/filter"
)

// maxReadTopics bounds the topics that are remembered for a connection. Forgotten ones are logged again.
const maxReadTopics = 10_000

// isRead reports whether the responses of an API key contain records.
func isRead(key int16) bool { return key == int16(kmsg.Fetch) || key == int16(kmsg.ShareFetch) }

// reads remembers the topics that each connection has read without an error. Later reads do not name them,
// because a consumer without a fetch session lists all its topics many times a second.
type reads struct {
	mu     sync.RWMutex
	topics map[context.Context]map[string]bool // by Exchange.Context, which stands for the connection
}

func (r *reads) has(x *filter.Exchange, topic string) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.topics[x.Context][topic]
}

func (r *reads) add(x *filter.Exchange, topic string) {
	conn := x.Context
	if conn == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.topics == nil {
		r.topics = map[context.Context]map[string]bool{}
	}
	if r.topics[conn] == nil {
		r.topics[conn] = map[string]bool{}
		context.AfterFunc(conn, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.topics, conn)
		})
	}
	if len(r.topics[conn]) >= maxReadTopics {
		clear(r.topics[conn])
	}
	r.topics[conn][strings.Clone(topic)] = true
}
