package proxy

import (
	"bytes"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
	"weir/protocol"
)

// long returns a Produce request that does not arrive in one piece.
func long(partitions ...int32) *kmsg.ProduceRequest {
	q := produceTo(-1, partitions...)
	for i := range q.Topics[0].Partitions {
		p := &q.Topics[0].Partitions[i]
		p.Records = bytes.Repeat([]byte{byte(p.Partition)}, 2*peekBytes)
	}
	return q
}

// meaning connects a client that names broker 2 in ApiVersions.
func meaning(t *testing.T, addr string) *client {
	c := dial(t, addr)
	c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
	v := version(kmsg.NewPtrApiVersionsRequest(), 5)
	v.ClientSoftwareName, v.ClientSoftwareVersion, v.NodeID = "a", "1", 2
	c.ask(v)
	return c
}

// With one address for all brokers, Produce requests of a client that named a broker are forwarded
// undecoded, in order with the client's other requests.
func TestSingleStreams(t *testing.T) {
	all := trio(t)
	answer := all[1].answer
	var silent, spoilt atomic.Int32
	all[1].answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		if q, ok := req.(*kmsg.ProduceRequest); ok {
			if q.Acks == 0 {
				silent.Add(1)
			}
			for _, p := range q.Topics[0].Partitions {
				if len(p.Records) > 3 && !bytes.Equal(p.Records, bytes.Repeat([]byte{byte(p.Partition)}, 2*peekBytes)) {
					spoilt.Add(1)
				}
			}
		}
		return answer(h, req)
	}
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := meaning(t, p.Addr())
	var b []byte
	asked := []kmsg.Request{long(4, 0), produceTo(1, 1), version(kmsg.NewPtrMetadataRequest(), 12), produceTo(0, 1), long(1)}
	for i, q := range asked {
		b = append(b, requestFrame(q, int32(i), "test")...)
	}
	go c.Write(b)
	// The code tells which broker answered.
	for i, want := range []string{"1 4:2 0:2", "1 1:2", "", "none", "1 1:2"} {
		if want == "none" {
			continue
		}
		got, err := c.answer(asked[i], int32(i))
		if err != nil {
			t.Fatal(err)
		}
		if want != "" && who(got) != want {
			t.Errorf("request %d: %s, want %s", i, who(got), want)
		}
	}
	if silent.Load() != 1 || spoilt.Load() != 0 {
		t.Errorf("%d requests with acks=0 arrived, want 1; %d requests arrived with changed records", silent.Load(), spoilt.Load())
	}
}

// If a broker is lost while such a request is streamed to it, the client's connection is closed, as
// without a proxy. If the client disconnects, no warning is logged.
func TestSingleStreamBroken(t *testing.T) {
	all := trio(t)
	p, l := start(t, Cluster{Single: true}, all[0].addr())
	c, leaver := meaning(t, p.Addr()), meaning(t, p.Addr())
	half := requestFrame(long(1), 77, "test")[:peekBytes+100]
	if _, err := leaver.Write(half); err != nil {
		t.Fatal(err)
	}
	leaver.Conn.(*net.TCPConn).CloseWrite()
	if err := leaver.closed(); err != nil {
		t.Error(err)
	}
	if strings.Contains(l.String(), "level=WARN") {
		t.Errorf("a warning was logged for a client that disconnected:\n%s", l)
	}
	if _, err := c.Write(half); err != nil {
		t.Fatal(err)
	}
	all[1].stop(func(nc net.Conn) { nc.Close() })
	rest := make([]byte, peekBytes)
	for {
		if _, err := c.Write(rest); err != nil {
			break
		}
	}
}

// A streamed request with random changes is forwarded or closes its connection. Nothing panics and
// no memory stays reserved.
func TestSingleStreamMutated(t *testing.T) {
	seed := testseed.Get(t)
	g := rand.New(rand.NewPCG(seed, 9))
	all := trio(t)
	p, l := start(t, Cluster{Single: true}, all[0].addr())
	for range 30 {
		c := meaning(t, p.Addr())
		b := requestFrame(long(4, 1), 77, "test")
		// The connection may be closed already.
		c.Write(append(mutate(g, b[:80], 12), b[80:]...))
		c.Conn.(*net.TCPConn).CloseWrite()
		for {
			if _, err := readFrame(c); err != nil {
				break
			}
		}
		c.Close()
	}
	if got := who(meaning(t, p.Addr()).ask(long(1))); got != "1 1:2" {
		t.Error(got)
	}
	p.Close()
	if s := l.String(); strings.Contains(s, "panic") {
		t.Error(s)
	}
	for _, b := range []*memoryBudgets{&p.requestMemory, &p.responseMemory} {
		if n := b.usedBytes(); n != 0 {
			t.Errorf("%d bytes are still reserved", n)
		}
	}
}
