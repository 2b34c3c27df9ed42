package ephemeral

import (
	"net"
	"slices"
	"strings"

	"weir/internal/net/socket"
	"weir/internal/text/variables"
)

// AvoidUsedPorts returns a function that listens like next, but chooses no free port that the variable WEIR_USED_PORTS
// lists. The test packages list earlier brokers' ports, to which a leaked client would reconnect. next may be nil.
func AvoidUsedPorts(environ []string, next socket.ListenFunc) socket.ListenFunc {
	var used []string
	for _, variable := range environ {
		if list, ok := strings.CutPrefix(variable, variables.UsedPorts+"="); ok {
			used = strings.Split(list, ",")
		}
	}
	if next == nil {
		next = socket.Listen
	}
	var listen socket.ListenFunc
	listen = func(network, address string) (net.Listener, error) {
		l, err := next(network, address)
		if err != nil || !strings.HasSuffix(address, ":0") {
			return l, err
		}
		if _, port, _ := net.SplitHostPort(l.Addr().String()); !slices.Contains(used, port) {
			return l, nil
		}
		defer l.Close() // only afterwards, so that the system chooses another port
		return listen(network, address)
	}
	return listen
}
