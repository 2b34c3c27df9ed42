package proxy

import (
	"crypto/tls"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/security"
	"weir/security/securitytest"
)

func TestBrokerAddressPatterns(t *testing.T) {
	v := Cluster{Upstream: []string{"a:1"}, Listen: ":1", BrokerAddresses: []BrokerAddress{
		{Advertised: "kafka-3.internal:9092", ConnectTo: "localhost:13"},
		{Advertised: "kafka-*.internal:9092", ConnectTo: "localhost:1909*"},
		{Advertised: "*:9093", ConnectTo: "tunnel:1"},
		{Advertised: "[::1]:*", ConnectTo: "host:*"},
	}}
	if err := v.Check(); err != nil {
		t.Fatal(err)
	}
	for addr, want := range map[string]string{
		"kafka-3.internal:9092": "localhost:13", "Kafka-2.Internal:9092": "localhost:19092",
		"other:9093": "tunnel:1", "[::1]:7": "host:7", "kafka-2.internal:9": "kafka-2.internal:9", "a:1": "a:1",
	} {
		if got, _ := v.dialAddress(addr); got != want {
			t.Errorf("%s: %s, want %s", addr, got, want)
		}
	}
	for want, b := range map[string]BrokerAddress{
		`invalid address "kafka"`:     {Advertised: "kafka", ConnectTo: "b:1"},
		`invalid address "b"`:         {Advertised: "a:1", ConnectTo: "b"},
		"more than one *":             {Advertised: "*.*:1", ConnectTo: "b:1"},
		`"a:1" contains no *`:         {Advertised: "a:1", ConnectTo: "*:1"},
		"server-name needs upstream-": {Advertised: "a:1", ConnectTo: "b:1", ServerName: "c"},
	} {
		v.BrokerAddresses = []BrokerAddress{b}
		if err := v.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// The proxy connects to the given addresses instead of those in responses, also while it switches
// to a standby. Here the address of broker 2 leads to broker 3.
func TestBrokerAddresses(t *testing.T) {
	each(t, func(t *testing.T, v Cluster) {
		all, standby := trio(t), trio(t)
		v.Name = "shop"
		v.BrokerAddresses = []BrokerAddress{{Advertised: all[1].addr(), ConnectTo: all[2].addr()}}
		v.Standby = &Standby{
			Upstream: []string{"tunnel.invalid:1"},
			BrokerAddresses: []BrokerAddress{{Advertised: "tunnel.invalid:1", ConnectTo: standby[0].addr()},
				{Advertised: standby[1].addr(), ConnectTo: standby[0].addr()}},
		}
		p, _ := start(t, v, all[0].addr())
		answering := func() string {
			m := dial(t, p.Addr()).ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse)
			c := dial(t, net.JoinHostPort(m.Brokers[1].Host, strconv.Itoa(int(m.Brokers[1].Port))))
			if v.Single { // the client names the broker
				named := version(kmsg.NewPtrApiVersionsRequest(), 5)
				named.ClientSoftwareName, named.ClientSoftwareVersion, named.NodeID = "a", "1", 2
				c.ask(named)
			}
			return c.ask(version(kmsg.NewPtrListGroupsRequest(), 4)).(*kmsg.ListGroupsResponse).Groups[0].Group
		}
		if got := answering(); got != "g3" {
			t.Errorf("broker %s answers, want g3", got)
		}
		s, err := p.BeginSwitch(t.Context(), "shop")
		if err != nil {
			t.Fatal(err)
		}
		s.HoldClients()
		s.Finish()
		if got := answering(); got != "g1" {
			t.Errorf("after the switch, broker %s answers, want g1", got)
		}
	})
}

// A broker's certificate may be for another name than its address, and may have only a common name.
func TestServerNames(t *testing.T) {
	dir := t.TempDir()
	ca := securitytest.NewCA(t, dir, "ca")
	cert, key := ca.Issue(t, "old.kafka.test")
	server, err := loadTLS(t, security.TLSFiles{Cert: cert, Key: key}).Server()
	if err != nil {
		t.Fatal(err)
	}
	f := newFake(t)
	f.l = tls.NewListener(f.l, server)
	f.answer = echo
	f.run(t)
	own := []BrokerAddress{{Advertised: f.addr(), ConnectTo: f.addr(), ServerName: "old.kafka.test"}}
	for _, x := range []struct {
		name  string
		given []BrokerAddress
		ok    bool
	}{{"old.kafka.test", nil, true}, {"", own, true}, {"new.kafka.test", own, true}, {"new.kafka.test", nil, false}, {"", nil, false}} {
		secured := loadTLS(t, security.TLSFiles{CA: ca.File, ServerName: x.name})
		p, l := start(t, Cluster{UpstreamTLS: secured, BrokerAddresses: x.given}, f.addr())
		if _, err := dial(t, p.Addr()).try(ids(1)); (err == nil) != x.ok {
			t.Errorf("%+v: error %v\n%s", x, err, l)
		}
	}
}
