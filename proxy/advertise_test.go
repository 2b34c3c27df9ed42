package proxy

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/internal/testkit/testport"
	"weir/security"
	"weir/security/securitytest"
)

// Clients behind a port forward are told other ports than those at which the proxy listens.
func TestAdvertisedPort(t *testing.T) {
	c := newPortCluster(t, "c", 1, 2)
	port := testport.FreeBase(t, 2, 3)
	listen := "127.0.0.1:" + strconv.Itoa(port)
	for _, test := range []struct {
		v    Cluster
		want []int32
	}{
		{Cluster{Advertise: "127.0.0.1:29092"}, []int32{29094, 29095}},
		{Cluster{Advertise: "127.0.0.1"}, []int32{int32(port + 2), int32(port + 3)}},
		{Cluster{Advertise: "127.0.0.1:443", Single: true}, []int32{443, 443}},
	} {
		test.v.Listen = listen
		p, _ := start(t, test.v, c.addr())
		if ports, err := shownPorts(dial(t, p.Addr())); err != nil || !slices.Equal(ports, test.want) {
			t.Errorf("%s: ports %v, want %v; error %v", test.v.Advertise, ports, test.want, err)
		}
		p.Close()
	}
}

// ListClientAddresses says what clients are told, before the proxy runs.
func TestListClientAddresses(t *testing.T) {
	c := newPortCluster(t, "c", 1, 12)
	down := refusing(t)
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	cert, key := ca.Issue(t, "server", "kafka.test")
	secured := loadTLS(t, security.TLSFiles{Cert: cert, Key: key})
	for _, x := range []struct {
		v    Cluster
		want string
	}{
		{Cluster{}, "here:19092 1=here:19094 12=here:19105"},
		{Cluster{Advertise: "there:29092"}, "there:29092 1=there:29094 12=there:29105"},
		{Cluster{Advertise: "node:30092", AdvertiseBrokers: "node:30100+$id"}, "node:30092 1=node:30101 12=node:30112"},
		{Cluster{AdvertiseBrokers: "lb-$id.test:443"}, "here:19092 1=lb-1.test:443 12=lb-12.test:443"},
		{Cluster{AdvertiseBrokers: "lb-$id.test"}, "here:19092 1=lb-1.test:19094 12=lb-12.test:19105"},
		{Cluster{AdvertiseBrokers: "[::1]:1+$id"}, "here:19092 1=[::1]:2 12=[::1]:13"},
		{Cluster{BasePort: -1}, "here:19092 1=here:0 12=here:0"},
		{Cluster{Single: true, Advertise: "lb:443"}, "lb:443"},
		{Cluster{SNI: true, Advertise: "lb:443", TLS: secured}, "lb:443 1=b1.lb:443 12=b12.lb:443"},
		{Cluster{SNI: true, Advertise: "lb", AdvertiseBrokers: "k$id.lb:443", TLS: secured}, "lb:19092 1=k1.lb:443 12=k12.lb:443"},
		{Cluster{Upstream: []string{down}}, "here:19092 0=here:19093 1=here:19094 2=here:19095 unknown"},
	} {
		x.v.Listen = "127.0.0.1:19092"
		if x.v.Upstream == nil {
			x.v.Upstream = []string{c.addr()}
		}
		all, err := ListClientAddresses(t.Context(), Config{Clusters: []Cluster{x.v}}, "here")
		if err != nil {
			t.Fatal(err)
		}
		got := all[0].Bootstrap
		for _, b := range all[0].Brokers {
			got += fmt.Sprintf(" %d=%s", b.ID, b.Addr)
		}
		if all[0].Unknown != nil {
			got += " unknown"
		}
		if got != x.want {
			t.Errorf("%+v:\ngot  %s\nwant %s", x.v, got, x.want)
		}
	}
}

func TestInvalidAdvertiseBrokers(t *testing.T) {
	for _, x := range []struct {
		v    Cluster
		want string
	}{
		{Cluster{AdvertiseBrokers: "$(nodeId).test:1"}, "where $id in the host stands for"},
		{Cluster{AdvertiseBrokers: "$id.$id"}, "where $id in the host stands for"},
		{Cluster{AdvertiseBrokers: "a+$id"}, "where $id in the host stands for"},
		{Cluster{AdvertiseBrokers: "a:$id"}, "where $id in the host stands for"},
		{Cluster{AdvertiseBrokers: "a:1"}, "add +$id"},
		{Cluster{AdvertiseBrokers: "a:1+$id", BasePort: -1}, "must be fixed"},
		{Cluster{AdvertiseBrokers: "a:1+$id", Single: true}, "no effect in mode single"},
	} {
		x.v.Upstream = []string{"a:1"}
		x.v.Listen = ":19092"
		if err := x.v.Check(); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%q: %v, want %q", x.v.AdvertiseBrokers, err, x.want)
		}
	}
}

func TestInvalidAdvertise(t *testing.T) {
	for text, ok := range map[string]bool{
		"proxy.example": true, "proxy.example:443": true, "::1": true, "[::1]:443": true, "my_host:1": true,
		"http://x": false, "http://x:80": false, "a,b": false, "a:b": false, "a:0": false, ":443": false,
		"a:70000": false, "[::1]": false, "a b": false, "a:1:2": false,
	} {
		v := Cluster{Upstream: []string{"a:1"}, Listen: ":19092", Advertise: text}
		if err := v.Check(); (err == nil) != ok {
			t.Errorf("%q: error %v", text, err)
		}
	}
	v := Cluster{Upstream: []string{"a:1"}, Listen: ":19092", BasePort: -1, Advertise: "a:443"}
	if err := v.Check(); err == nil || !strings.Contains(err.Error(), "must be fixed") {
		t.Errorf("error %v", err)
	}
}

// The log does not mention load balancers that connect to a TLS listener and reset the connection.
func TestHealthChecksOfTLS(t *testing.T) {
	dir := t.TempDir()
	cert, key := securitytest.NewCA(t, dir, "ca").Issue(t, "server", "proxy.test")
	p, l := start(t, Cluster{TLS: loadTLS(t, security.TLSFiles{Cert: cert, Key: key})}, refusing(t))
	for range 5 {
		nc, err := net.Dial("tcp", p.Addr())
		if err != nil {
			t.Fatal(err)
		}
		if err := nc.(*net.TCPConn).SetLinger(0); err != nil {
			t.Fatal(err)
		}
		nc.Close()
	}
	c := dial(t, p.Addr()) // this client is reported
	if _, err := c.Write([]byte("GET / HTTP/1.1\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	if err := c.closed(); err != nil {
		t.Error(err)
	}
	for !strings.Contains(l.String(), "level=WARN") {
		wait(t)
	}
	if strings.Contains(l.String(), "reset by peer") {
		t.Errorf("log:\n%s", l)
	}
}
