package testport

import (
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

// A port that a test has received looks free until its server starts. So a process tries each port
// once before it repeats any, in an order that differs from other processes'.
var (
	order = sync.OnceValue(func() []int { return rand.Perm(12000) })
	tried atomic.Uint32
)

// Free returns ports of 127.0.0.1 that were free when it looked. Systems take the ports of outgoing
// connections from 32768 on. Such a connection could occupy the port of a server that is down, so
// the ports are lower.
func Free(t testing.TB, n int) (ports []int) {
	t.Helper()
	for range 1000 {
		l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(20000+order()[int(tried.Add(1))%len(order())]))
		if err != nil {
			continue
		}
		defer l.Close()
		if ports = append(ports, l.Addr().(*net.TCPAddr).Port); len(ports) == n {
			return ports
		}
	}
	t.Fatalf("there are no %d free ports", n)
	return nil
}

// FreeBase returns a port that was free, together with the ports at these distances above it.
func FreeBase(t testing.TB, distances ...int) int {
	t.Helper()
	for range 1000 {
		base := Free(t, 1)[0]
		if slices.IndexFunc(distances, func(d int) bool { return !isFree(base + d) }) < 0 {
			return base
		}
	}
	t.Fatalf("there is no free port with others at %v", distances)
	return 0
}

// isFree also reports false for the ports of outgoing connections.
func isFree(port int) bool {
	l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
	if err != nil {
		return false
	}
	l.Close()
	return port < 32768
}

// FreeAddress is like Free for one port, and returns its address.
func FreeAddress(t testing.TB) string {
	t.Helper()
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(Free(t, 1)[0]))
}
