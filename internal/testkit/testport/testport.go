package testport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"testing"
)

// Reserve returns ports of 127.0.0.1 that were free when it looked. Systems take the ports of outgoing
// connections from 32768 on. Such a connection could occupy the port of a server that is down, so
// the ports are lower. No other test gets them before release is called or this process ends.
func Reserve(n int) (ports []int, release func(), err error) {
	var held locks
	for range 1000 {
		if port := lowest + rand.IntN(12000); held.take(port) {
			ports = append(ports, port)
		}
		if len(ports) == n {
			return ports, held.release, nil
		}
	}
	held.release()
	return nil, nil, fmt.Errorf("there are no %d free ports", n)
}

const lowest, ephemeral = 20000, 32768

// locks reserve ports among all processes. A port looks free while its server is down, and a node would then
// meet another test's server at its peer's address. The lock is a UDP port, below those that servers get.
type locks []net.PacketConn

func (l *locks) take(port int) bool {
	lock, err := net.ListenPacket("udp", address(port-(ephemeral-lowest)))
	if err != nil {
		return false
	}
	*l = append(*l, lock)
	server, err := net.Listen("tcp", address(port))
	if err != nil {
		return false
	}
	server.Close()
	return port < ephemeral
}

func (l *locks) release() {
	for _, lock := range *l {
		lock.Close()
	}
}

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Free is Reserve until the end of a test.
func Free(t testing.TB, n int) []int {
	t.Helper()
	ports, release, err := Reserve(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return ports
}

// FreeBase is like Free for one port, together with the ports at these distances above it.
func FreeBase(t testing.TB, distances ...int) int {
	t.Helper()
	var held locks
	t.Cleanup(held.release)
	for range 1000 {
		base := Free(t, 1)[0]
		if !slices.ContainsFunc(distances, func(d int) bool { return !held.take(base + d) }) {
			return base
		}
	}
	t.Fatalf("there is no free port with others at %v", distances)
	return 0
}

// FreeAddress is like Free for one port, and returns its address.
func FreeAddress(t testing.TB) string {
	t.Helper()
	return address(Free(t, 1)[0])
}
