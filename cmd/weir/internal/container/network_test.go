package container

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"

	"weir/config"
)

// The host and the machines behind it are outside of the network of the container.
func TestFromHost(t *testing.T) {
	network := &net.IPNet{IP: net.IPv4(172, 18, 0, 2).To4(), Mask: net.CIDRMask(16, 32)}
	for client, want := range map[string]bool{
		"172.18.0.1": true, "192.168.65.1": true, "172.18.0.3": false, "172.18.9.1": false, "172.18.0.2": true,
	} {
		if got := fromHost(network, net.ParseIP(client), false); got != want {
			t.Errorf("%s: from the host is %v, want %v", client, got, want)
		}
		if got := fromHost(network, net.ParseIP(client), true); got != (client == "172.18.0.2") {
			t.Errorf("%s, in Kubernetes: from the host is %v", client, got)
		}
	}
}

// Each network has a listener that advertises the address of the container in it, beside the
// listeners of the user.
func TestReachable(t *testing.T) {
	network := func(last byte) *net.IPNet {
		return &net.IPNet{IP: net.IPv4(172, 18, last, 2).To4(), Mask: net.CIDRMask(24, 32)}
	}
	for _, test := range []struct {
		sets []string
		want string
	}{
		{nil, "PLAINTEXT://localhost:9092,NETWORK1://172.18.1.2:9092,NETWORK2://172.18.2.2:9092"},
		{[]string{"listeners=PLAINTEXT://:9092,CONTROLLER://:9093", "process.roles=broker,controller", "controller.listener.names=CONTROLLER"},
			"PLAINTEXT://localhost:9092,NETWORK1://172.18.1.2:9092,NETWORK2://172.18.2.2:9092"},
		{[]string{"listeners=PLAINTEXT://127.0.0.1:9092"}, "PLAINTEXT://localhost:9092"},
		{[]string{"advertised.listeners=PLAINTEXT://kafka:9092"}, "PLAINTEXT://kafka:9092"},
	} {
		sets, err := config.FromSets(test.sets)
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := config.Resolve(defaults("", sets), sets, reachable([]*net.IPNet{network(1), network(2)}, []config.Source{sets}))
		if err != nil {
			t.Errorf("%v: %v", test.sets, err)
			continue
		}
		if got := s.String("advertised.listeners"); got != test.want {
			t.Errorf("%v: got %s, want %s", test.sets, got, test.want)
		}
		if sorts := Listen(s) != nil; sorts != strings.Contains(test.want, "NETWORK1") {
			t.Errorf("%v: connections are sorted by their network: %v", test.sets, sorts)
		}
	}
}

// Connections of clients on the host stay with the socket, and the others go to the listener of
// their network.
func TestDoor(t *testing.T) {
	loopback := &net.IPNet{IP: net.IPv4(127, 0, 0, 1).To4(), Mask: net.CIDRMask(8, 32)}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &door{TCPListener: l.(*net.TCPListener), closed: make(chan struct{})}
	d.rooms = []*room{{network: loopback, conns: make(chan net.Conn), door: d}}
	dial := func() net.Conn {
		// the address of another container
		other := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 3)}}
		c, err := other.Dial("tcp", l.Addr().String())
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			d.Close()
			t.Skip("this system has only one loopback address, as macOS has")
		}
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	ended := make(chan net.Conn, 1)
	go func() {
		c, _ := d.Accept()
		ended <- c
	}()
	defer dial().Close()
	inside, err := d.rooms[0].Accept()
	if err != nil {
		t.Fatal(err)
	}
	inside.Close()
	d.Close()
	if c := <-ended; c != nil {
		t.Error("a client in the network of the container got the address for the host")
	}
	if _, err := d.rooms[0].Accept(); err == nil {
		t.Error("the listener of a network is open after the socket was closed")
	}
}

type loopbackConn struct{ net.Conn }

func (loopbackConn) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.IPv6loopback} }
func (loopbackConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv6loopback} }

func TestLocalClientOfCluster(t *testing.T) {
	for _, hasPeers := range []bool{false, true} {
		d := &door{hasPeers: hasPeers, rooms: []*room{{network: &net.IPNet{IP: net.IPv4(192, 0, 2, 2)}}}}
		if usesNetwork := d.roomOf(loopbackConn{}) != nil; usesNetwork != hasPeers {
			t.Errorf("with peers: %v; the client gets the network's addresses: %v", hasPeers, usesNetwork)
		}
	}
}
