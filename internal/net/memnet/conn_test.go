package memnet

import (
	"net"
	"testing"
	"time"

	"golang.org/x/net/nettest"
)

const clientIP, serverIP, serverAddress = "10.0.0.1", "10.0.0.2", "10.0.0.2:9092"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// pair is two hosts with the same link in both directions.
type pair struct {
	*Network
	client, server *Process
	listener       net.Listener
}

func newPair(l Link) *pair {
	n := New(1)
	n.SetLink(clientIP, serverIP, l)
	n.SetLink(serverIP, clientIP, l)
	p := &pair{Network: n, client: n.Process(clientIP), server: n.Process(serverIP)}
	p.listener = must(p.server.Listen("tcp", serverAddress))
	return p
}

func (p *pair) connect(t testing.TB) (client, server net.Conn) {
	return must(p.client.Dial(t.Context(), "tcp", serverAddress)), must(p.listener.Accept())
}

func (p *pair) stop() {
	p.client.Kill()
	p.server.Kill()
}

func TestConnInRealTime(t *testing.T) {
	for name, l := range map[string]Link{"perfect": {}, "slow": {Delay: time.Microsecond, Bandwidth: 100 << 20}} {
		t.Run(name, func(t *testing.T) {
			nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
				p := newPair(l)
				a, b = p.connect(t)
				return a, b, p.stop, nil
			})
		})
	}
}
