package proxy

import (
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testport"
	"weir/protocol"
)

// While another process takes over the sockets, the proxy opens no ports. Clients that need one
// wait. When the sockets are gone, open connections go on.
func TestHandOver(t *testing.T) {
	f := newFake(t)
	f.answer = func(_ protocol.Header, req kmsg.Request) kmsg.Response {
		if r, ok := req.(*kmsg.MetadataRequest); ok {
			host, port := f.hostPort()
			m := r.ResponseKind().(*kmsg.MetadataResponse)
			m.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: host, Port: port}}
			return m
		}
		return req.ResponseKind()
	}
	f.run(t)
	p, _ := start(t, Cluster{BasePort: -1}, f.addr())
	if all, brokers := p.HandOver(); len(all) != 1 || all[0].Addr().String() != p.Addr() || len(brokers) > 0 {
		t.Errorf("the sockets are %v, the brokers %v", all, brokers)
	}
	c := dial(t, p.Addr())
	brokers := make(chan int)
	go func() {
		resp, err := c.try(version(kmsg.NewPtrMetadataRequest(), 9))
		if err != nil {
			t.Error(err)
			close(brokers)
			return
		}
		brokers <- len(resp.(*kmsg.MetadataResponse).Brokers)
	}()
	select {
	case <-brokers:
		t.Error("a port was opened")
	case <-time.After(50 * time.Millisecond):
	}
	p.KeepSockets()
	if n := <-brokers; n != 1 {
		t.Errorf("the client sees %d brokers", n)
	}
	all, known := p.HandOver()
	if len(all) != 2 || len(known) != 1 || known[0].ID != 1 || known[0].Addr != f.addr() {
		t.Errorf("the sockets are %v, the brokers %v", all, known)
	}
	p.StopAccepting()
	if nc, err := net.Dial("tcp", p.Addr()); err == nil {
		nc.Close()
		t.Error("the proxy still accepts connections")
	}
	c.ask(ids(1))
}

// A proxy offers the brokers that clients know from the start on. If the upstream is another one
// now, it asks there.
func TestKnownBrokers(t *testing.T) {
	a, b := newFake(t), newFake(t)
	for i, f := range []*fake{a, b} {
		f.answer = func(_ protocol.Header, req kmsg.Request) kmsg.Response {
			if _, ok := req.(*kmsg.InitProducerIDRequest); ok {
				return &initResponse{Version: 4, ProducerID: int64(i + 1)}
			}
			return req.ResponseKind()
		}
		f.run(t)
	}
	for i, upstream := range []*fake{a, b} {
		port := testport.Free(t, 1)[0]
		p, err := Start(Config{
			Clusters:     []Cluster{{Name: "c", Upstream: []string{upstream.addr()}, Listen: "127.0.0.1:0", BasePort: port - 7}},
			KnownBrokers: []KnownBroker{{Cluster: "other", ID: 8, Addr: a.addr()}, {Cluster: "c", Upstream: []string{a.addr()}, ID: 7, Addr: a.addr()}},
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := dial(t, net.JoinHostPort("127.0.0.1", strconv.Itoa(port))).ask(ids(1)).(*initResponse).ProducerID; got != int64(i+1) {
			t.Errorf("cluster %d answers for broker 7, want %d", got, i+1)
		}
		p.Close()
	}
}
