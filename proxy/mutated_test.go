package proxy

import (
	"bytes"
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/proxy/filter"
)

// everything returns a filter that makes the proxy decode and encode every message.
func everything() filter.Filter {
	var h hooks
	for _, a := range protocol.APIs {
		h = append(h, filter.Hook{
			Key:      a.Key,
			Request:  func(*filter.Exchange, kmsg.Request) (kmsg.Response, error) { return nil, nil },
			Response: func(*filter.Exchange, kmsg.Response) error { return nil },
		})
	}
	return h
}

// mutate returns a copy of b with a few random bytes changed, all at or after from.
func mutate(g *rand.Rand, b []byte, from int) []byte {
	b = bytes.Clone(b)
	for range 1 + g.IntN(3) {
		if len(b) > from {
			b[from+g.IntN(len(b)-from)] = byte(g.Uint32())
		}
	}
	return b
}

// Requests and responses with random changes are forwarded or close their connection. Nothing
// panics, no memory stays reserved, and other clients are served.
func TestMutated(t *testing.T) {
	seed := testseed.Get(t)
	all := trio(t)
	wild := newFake(t) // an upstream that sends invalid messages in valid frames
	serve := func(nc net.Conn) {
		g := rand.New(rand.NewPCG(seed, uint64(nc.RemoteAddr().(*net.TCPAddr).Port)))
		for {
			frame, err := readFrame(nc)
			if err != nil {
				return
			}
			h, _, err := protocol.ParseHeader(frame)
			if err != nil {
				return
			}
			api, _ := protocol.Lookup(h.Key)
			resp := protocol.NewResponse(h.Key, min(h.Version, api.Max))
			if r, ok := resp.(*kmsg.MetadataResponse); ok {
				r.Brokers = metadataOf(all...).Brokers
			}
			if _, err := nc.Write(mutate(g, responseFrame(h, resp), 8)); err != nil {
				return
			}
		}
	}
	wild.serve.Store(&serve)
	wild.run(t)
	for name, v := range map[string]Cluster{
		"ports": {}, "filtered": {Filters: []filter.Filter{everything()}}, "single": {Single: true}, "single filtered": {Single: true, Filters: []filter.Filter{everything()}},
		"tenant": {Filters: team(t)}, "single tenant": {Single: true, Filters: team(t)},
	} {
		for _, upstream := range []*fake{all[0], wild} {
			p, l := start(t, v, upstream.addr())
			good := dial(t, p.Addr())
			g := rand.New(rand.NewPCG(seed, 8))
			for _, a := range protocol.APIs {
				if a.Listeners&protocol.OnBroker == 0 || a.Name == "Produce" {
					continue // a Produce request may have no response
				}
				version := a.Min + int16(g.IntN(int(a.Max-a.Min)+1))
				req := protocol.NewRequest(protocol.Header{Key: a.Key, Version: version})
				b := requestFrame(req, 1, "client")
				if upstream != wild {
					b = mutate(g, b, 12)
				}
				nc, err := net.Dial("tcp", p.Addr())
				if err != nil {
					t.Fatal(err)
				}
				if _, err := nc.Write(b); err != nil {
					t.Fatal(err)
				}
				nc.(*net.TCPConn).CloseWrite()
				for { // until the proxy closes the connection
					if _, err := readFrame(nc); err != nil {
						break
					}
				}
				nc.Close()
			}
			if upstream != wild {
				good.ask(ids(1))
			}
			p.Close()
			if s := l.String(); strings.Contains(s, "panic") {
				t.Errorf("%s: %s", name, s[strings.Index(s, "panic"):])
			}
			for _, b := range []*memoryBudgets{&p.requestMemory, &p.responseMemory} {
				if n := b.usedBytes(); n != 0 {
					t.Errorf("%s: %d bytes are still reserved", name, n)
				}
			}
		}
	}
}
