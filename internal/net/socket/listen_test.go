package socket

import (
	"errors"
	"net"
	"strconv"
	"syscall"
	"testing"

	"weir/internal/sys/syserr"
)

func portOf(l net.Listener) string { return strconv.Itoa(l.Addr().(*net.TCPAddr).Port) }

func TestIsServed(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, host := range []string{"127.0.0.1", "0.0.0.0", "[::]", ""} {
		if !isServed(host + ":" + portOf(l)) {
			t.Errorf("%q: the listener is not found", host)
		}
	}
	if isServed("127.0.0.1:0") {
		t.Error("a free port counts as served")
	}
	defer func(old bool) { sharesPorts = old }(sharesPorts)
	sharesPorts = true
	// The kernel's error has the address, and that of the probe does not.
	_, err = Listen("tcp", l.Addr().String())
	if op, ok := errors.AsType[*net.OpError](err); !ok || op.Addr != nil || !syserr.IsAddressInUse(err) {
		t.Errorf("got %v, want the error of the probe", err)
	}
}

func TestLocalhost(t *testing.T) {
	// The second socket is on 127.0.0.1 too, so that the test needs no IPv6.
	listenWith := func(ipv6 ...error) ListenFunc {
		return func(network, address string) (net.Listener, error) {
			if host, _, _ := net.SplitHostPort(address); host == "::1" && len(ipv6) > 0 {
				err := ipv6[0]
				ipv6 = ipv6[1:]
				return nil, err
			}
			return net.Listen(network, "127.0.0.1:0")
		}
	}
	for _, test := range []struct {
		name, address string
		listen        ListenFunc
		want          int
	}{
		{"with IPv6", "localhost:9", listenWith(), 2},
		{"without IPv6", "localhost:9", listenWith(syscall.EAFNOSUPPORT), 1},
		{"a fixed port is taken on ::1", "localhost:9", listenWith(syscall.EADDRINUSE), 0},
		{"a free port is taken on ::1", "LocalHost:0", listenWith(syscall.EADDRINUSE), 2},
		{"an address", "127.0.0.1:9", listenWith(), 1},
	} {
		l, err := ListenJoined(test.listen, test.address)
		if err != nil {
			if test.want > 0 || !syserr.IsAddressInUse(err) {
				t.Errorf("%s: %v", test.name, err)
			}
			continue
		}
		if len(Parts(l)) != test.want {
			t.Errorf("%s: %d sockets, want %d", test.name, len(Parts(l)), test.want)
		}
		for _, part := range Parts(l) {
			client, err := net.Dial("tcp", part.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			server, err := l.Accept()
			if err != nil || server.RemoteAddr().String() != client.LocalAddr().String() {
				t.Fatalf("%s: accepted %v and %v", test.name, server, err)
			}
			client.Close()
			server.Close()
		}
		l.Close()
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("%s: Accept after Close returned %v", test.name, err)
		}
	}
}
