package ephemeral

import (
	"net"
	"strings"
	"testing"
)

type portListener struct {
	net.Listener
	port int
	open map[int]bool
}

func (l portListener) Addr() net.Addr { return &net.TCPAddr{Port: l.port} }

func (l portListener) Close() error {
	delete(l.open, l.port)
	return nil
}

func TestAvoidUsedPorts(t *testing.T) {
	for address, want := range map[string]int{"127.0.0.1:0": 3, "127.0.0.1:1": 1} {
		open := map[int]bool{}
		lowestFree := func(_, address string) (net.Listener, error) {
			port := 1
			for open[port] && strings.HasSuffix(address, ":0") {
				port++
			}
			open[port] = true
			return portListener{nil, port, open}, nil
		}
		l, err := AvoidUsedPorts([]string{"WEIR_USED_PORTS=2,1,33"}, lowestFree)("tcp", address)
		if err != nil || l.(portListener).port != want || len(open) != 1 || !open[want] {
			t.Errorf("%s: got %v, %v with the open ports %v, want only %d", address, l, err, open, want)
		}
	}
}
