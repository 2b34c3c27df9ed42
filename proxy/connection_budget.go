package proxy

import (
	"crypto/tls"
	"fmt"
	"net"
	"sync"

	"weir/internal/sys/budget"
)

const (
	socketBytes = 28 << 10 // the stack and the buffer of a connection's reader
	tlsBytes    = 32 << 10
	// memoryPerPipe keeps the pipes, of which each holds up to 1 MiB in the kernel, within the limit.
	memoryPerPipe = 16 << 20
)

// connectionBudgets are the pools of connections. Nothing waits for them. The remaining descriptors
// are for listeners, status pages, and the connections of the proxy itself and of its filters.
type connectionBudgets struct {
	limits                   budget.Limits
	memory                   *budget.Pool
	clients, upstream, pipes *budget.Pool // descriptors
	copyBytes                int          // the buffer that replaces a pipe
}

func newConnectionBudgets(l budget.Limits) *connectionBudgets {
	b := &connectionBudgets{limits: l, memory: l.Share("connections", 40, budget.Unlimited), copyBytes: copyBytes}
	pipes := budget.Unlimited
	if l.Memory > 0 {
		b.copyBytes, pipes = readBytes, 2*int(l.Memory/memoryPerPipe)
	}
	files := func(name string, percent int64, most int) *budget.Pool {
		if l.Files > 0 {
			most = min(most, int(int64(l.Files)*percent/100))
		}
		return budget.NewPool(name, most, "the limit of open files (ulimit -n)")
	}
	b.clients, b.upstream = files("clients", 40, budget.Unlimited), files("upstream", 46, budget.Unlimited)
	b.pipes = files("pipes", 4, pipes)
	return b
}

func connectionBytes(nc net.Conn) int {
	if _, ok := nc.(*tls.Conn); ok {
		return socketBytes + tlsBytes
	}
	return socketBytes
}

func errExhausted(p *budget.Pool) error {
	return fmt.Errorf("the %q budget of %d is exhausted: raise %s, or close connections", p.Name(), p.Size(), p.Source())
}

// admit reserves what a client's connection needs. The last upstream descriptors are left to the
// clients that are already connected.
func (b *connectionBudgets) admit(nc net.Conn) (release func(), err error) {
	if b.upstream.Check(b.upstream.Used()) != nil {
		return nil, errExhausted(b.upstream)
	}
	socket, ok := b.clients.TryReserve(1)
	if !ok {
		return nil, errExhausted(b.clients)
	}
	memory, ok := b.memory.TryReserve(connectionBytes(nc))
	if !ok {
		socket.Release()
		return nil, errExhausted(b.memory)
	}
	b.limits.LimitSocket(nc, b.clients.Used()+b.upstream.Used())
	return func() { socket.Release(); memory.Release() }, nil
}

// dialUpstream connects to a broker on behalf of the client.
func (c *conn) dialUpstream(to *cluster, id int32) (*upstreamConn, error) {
	b := c.proxy.connections
	socket, ok := b.upstream.TryReserve(1)
	if !ok {
		return nil, errExhausted(b.upstream)
	}
	upstream, err := to.dialBroker(c.ctx, id)
	if err != nil {
		socket.Release()
		return nil, err
	}
	b.limits.LimitSocket(upstream.Conn, b.clients.Used()+b.upstream.Used())
	memory := b.memory.Empty()
	memory.Resize(connectionBytes(upstream.Conn)) // at the expense of new clients
	upstream.release = sync.OnceFunc(func() { socket.Release(); memory.Release() })
	return upstream, nil
}

// newSink returns a sink whose pipes count in the budget.
func (b *connectionBudgets) newSink(nc net.Conn) *sink {
	return &sink{netSocket: newNetSocket(nc), budgets: b}
}
