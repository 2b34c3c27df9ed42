package proxy

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/security"
)

// During a switch, clients get the responses to what they have sent, and connect again. Their next
// requests wait, and then go to the cluster that the switch has ended with.
func TestSwitch(t *testing.T) {
	each(t, func(t *testing.T, v Cluster) {
		asked, answer := make(chan bool), make(chan bool)
		a, b := newFake(t), newFake(t)
		for i, f := range []*fake{a, b} {
			f.answer = func(_ protocol.Header, req kmsg.Request) kmsg.Response {
				switch r := req.(type) {
				case *kmsg.InitProducerIDRequest:
					if r.TransactionTimeoutMillis == 7 {
						asked <- true
						<-answer
					}
					return &initResponse{Version: 4, ProducerID: int64(i + 1)}
				case *kmsg.MetadataRequest:
					host, port := f.hostPort()
					m := r.ResponseKind().(*kmsg.MetadataResponse)
					m.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: host, Port: port}}
					return m
				}
				return req.ResponseKind()
			}
			f.run(t)
		}
		v.Name = "shop"
		v.Standby = &Standby{Upstream: []string{b.addr()}}
		p, _ := start(t, v, a.addr())
		for _, finish := range []bool{false, true} {
			c := dial(t, p.Addr())
			if got := c.ask(ids(1)).(*initResponse).ProducerID; got != 1 {
				t.Fatalf("before the switch, cluster %d answers", got)
			}
			late := ids(1)
			late.TransactionTimeoutMillis = 7
			response := make(chan int64)
			go func() {
				r, err := c.try(late)
				if err != nil {
					t.Error("a request that was sent before the switch:", err)
					response <- -1
					return
				}
				response <- r.(*initResponse).ProducerID
			}()
			<-asked
			s, err := p.BeginSwitch(t.Context(), "shop")
			if err != nil {
				t.Fatal(err)
			}
			if _, err := p.BeginSwitch(t.Context(), "shop"); err == nil || !strings.Contains(err.Error(), "already") {
				t.Errorf("a second switch: %v", err)
			}
			if err := p.Reload([]Cluster{*s.from}); err == nil {
				t.Error("the configuration changes during a switch")
			}
			time.AfterFunc(50*time.Millisecond, func() { answer <- true })
			s.HoldClients()
			if got := <-response; got != 1 {
				t.Errorf("cluster %d answers a request that was sent before the switch", got)
			}
			if err := c.closed(); err != nil {
				t.Error("the old connection:", err)
			}
			next := make(chan int64)
			go func() { next <- dial(t, p.Addr()).ask(ids(1)).(*initResponse).ProducerID }()
			select {
			case got := <-next:
				t.Errorf("cluster %d answers during the switch", got)
			case <-time.After(50 * time.Millisecond):
			}
			want := int64(1)
			if finish {
				s.Finish()
				want = 2
			}
			s.Cancel()
			if got := <-next; got != want {
				t.Errorf("after the switch, cluster %d answers, want %d", got, want)
			}
		}
		s, err := p.BeginSwitch(t.Context(), "shop")
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Upstream(); len(got) != 1 || got[0] != a.addr() {
			t.Errorf("the way back leads to %v", got)
		}
		s.Cancel()
	})
}

// A client may expect either of two clusters that can be switched, so their brokers do not learn
// which one it expects. Without a standby, the broker checks the expectation.
func TestExpectedClusterWithStandby(t *testing.T) {
	f := newFake(t)
	f.answer = func(_ protocol.Header, req kmsg.Request) kmsg.Response {
		q, ok := req.(*kmsg.ApiVersionsRequest)
		if !ok {
			return req.ResponseKind()
		}
		r := q.ResponseKind().(*kmsg.ApiVersionsResponse)
		if q.Version >= 5 && (q.ClusterID != nil || q.NodeID != -1) {
			r.ErrorCode = int16(protocol.RebootstrapRequired)
		}
		return r
	}
	f.run(t)
	other := &Standby{Upstream: []string{newFake(t).addr()}}
	for standby, want := range map[*Standby]protocol.Code{
		nil:   protocol.RebootstrapRequired,
		other: protocol.None,
	} {
		p, _ := start(t, Cluster{Name: "shop", Standby: standby}, f.addr())
		q := kmsg.NewPtrApiVersionsRequest()
		q.Version = 5
		q.ClientSoftwareName = "java"
		q.ClientSoftwareVersion = "4.4.0"
		q.ClusterID = kmsg.StringPtr("the other")
		q.NodeID = 1
		got := protocol.Code(dial(t, p.Addr()).ask(q).(*kmsg.ApiVersionsResponse).ErrorCode)
		if got != want {
			t.Errorf("with the standby %v, ApiVersions gets %v, want %v", standby, got, want)
		}
	}
}

// A switch does not begin if the standby does not answer as a broker.
func TestSwitchWithoutStandby(t *testing.T) {
	f, empty := newFake(t), newFake(t)
	f.answer, empty.answer = echo, echo
	f.run(t)
	empty.run(t)
	for want, v := range map[string]Cluster{
		"no cluster has the name": {Name: "other"},
		"has no standby":          {Name: "shop"},
		"connection refused":      {Name: "shop", Standby: &Standby{Upstream: []string{refusing(t)}}},
		"the cluster has no brokers": {Name: "shop", Standby: &Standby{Upstream: []string{empty.addr()}},
			SwitchMechanism: &security.Credentials{Mechanism: "PLAIN", User: "a", Password: "b"}},
	} {
		p, _ := start(t, v, f.addr())
		for range 2 {
			if _, err := p.BeginSwitch(t.Context(), "shop"); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
	}
}
