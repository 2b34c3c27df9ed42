package socket

import (
	"net"
	"runtime"
	"strconv"
	"strings"
	"time"

	"weir/internal/sys/syserr"
)

// ListenFunc opens a listening socket, like net.Listen.
type ListenFunc = func(network, address string) (net.Listener, error)

// sharesPorts is set on systems that let a process bind 127.0.0.1 on a port that another has on
// 0.0.0.0, and the reverse. The more specific socket then gets all new local connections. See
// SO_REUSEADDR in Apple's setsockopt(2), and Microsoft's "Using SO_REUSEADDR and
// SO_EXCLUSIVEADDRUSE".
var sharesPorts = runtime.GOOS == "darwin" || runtime.GOOS == "windows"

// probeTimeout limits a connection attempt to this machine. A listener accepts immediately, but
// Windows takes seconds to refuse a connection on other addresses than loopback.
const probeTimeout = 200 * time.Millisecond

// Listen is like net.Listen, but on every system it fails, as on Linux, if another socket already
// accepts connections to a fixed port.
func Listen(network, address string) (net.Listener, error) {
	if sharesPorts && isServed(address) {
		return nil, &net.OpError{Op: "listen", Net: network, Err: syserr.ErrAddressInUse}
	}
	return net.Listen(network, address)
}

// isServed reports whether something accepts connections that a socket with this address would get.
func isServed(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || isFreePort(port) {
		return false
	}
	hosts := []string{host}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		hosts = []string{"127.0.0.1", "::1"}
	} else if !isOwn(host) {
		return false
	}
	for _, host := range hosts {
		if conn, err := net.DialTimeout("tcp", net.JoinHostPort(host, port), probeTimeout); err == nil {
			conn.Close()
			return true
		}
	}
	return false
}

// isOwn reports whether a host is this machine, so that a wrong config never probes another one.
func isOwn(host string) bool {
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	return err == nil && l.Close() == nil
}

func isFreePort(port string) bool { return port == "0" || port == "" }

// freePortAttempts limits the search for a port that is free on both loopback addresses.
const freePortAttempts = 10

// ListenAll opens the sockets for an address. localhost stands for 127.0.0.1 and, where IPv6 exists,
// ::1: net.Listen takes only one of them, and clients may try only the other. A nil listen stands
// for Listen.
func ListenAll(listen ListenFunc, address string) ([]net.Listener, error) {
	host, port, _ := net.SplitHostPort(address) // listen reports the error
	if listen == nil {
		if listen = Listen; isFreePort(port) {
			listen = net.Listen
		}
	}
	if !strings.EqualFold(host, "localhost") {
		l, err := listen("tcp", address)
		if err != nil {
			return nil, err
		}
		return []net.Listener{l}, nil
	}
	for attempt := 1; ; attempt++ {
		first, err := listen("tcp", net.JoinHostPort("127.0.0.1", port))
		if err != nil {
			return nil, err
		}
		bound, ok := first.Addr().(*net.TCPAddr)
		if !ok {
			return []net.Listener{first}, nil
		}
		second, err := listen("tcp", net.JoinHostPort("::1", strconv.Itoa(bound.Port)))
		if err == nil {
			return []net.Listener{first, second}, nil
		}
		if !syserr.IsAddressInUse(err) {
			return []net.Listener{first}, nil
		}
		first.Close()
		if !isFreePort(port) || attempt == freePortAttempts {
			return nil, err
		}
	}
}
