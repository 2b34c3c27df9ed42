package rpk

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"weir/cmd/weir/internal/container"
	"weir/config"
	"weir/security/web"
)

// localBroker has the addresses of the broker in this container. The broker saves them in a file,
// because a health check does not see the flags of redpanda start.
type localBroker struct {
	Listeners []config.Listener
	Admin     string // host:port, or "" if no admin port reports the health
}

// localFiles returns the possible paths of that file. /dev/shm is writable even if the root is not.
func localFiles(environ []string) []string {
	const name = "weir-rpk.json"
	if dir := getenv(environ, "TMPDIR"); dir != "" {
		return []string{filepath.Join(dir, name)}
	}
	return []string{"/dev/shm/" + name, "/tmp/" + name}
}

func (b localBroker) save(environ []string) (path string, err error) {
	text, err := json.Marshal(b)
	if err != nil {
		return "", err
	}
	for _, path := range localFiles(environ) {
		failure := os.WriteFile(path, text, 0o644)
		if failure == nil {
			return path, nil
		}
		err = errors.Join(err, failure)
	}
	return "", err
}

// findLocal returns the saved addresses, or else those in the container's variables and mounted files.
func findLocal(environ []string) (b localBroker) {
	if !container.IsContainer(environ) {
		return b
	}
	for _, path := range localFiles(environ) {
		if text, err := os.ReadFile(path); err == nil && json.Unmarshal(text, &b) == nil {
			return b
		}
	}
	// No broker runs with an invalid configuration, so the errors do not matter.
	if sources, err := container.Sources(environ, config.Source{}, config.Source{}); err == nil {
		if s, _, err := config.Resolve(sources...); err == nil {
			b.Listeners, _ = s.Listeners()
		}
	}
	return b
}

// address returns the address of a listener with a security protocol. It prefers one that does not
// advertise localhost, because the other brokers' addresses for that listener work in a container too.
func (b localBroker) address(protocol string) string {
	best, bestRank := "localhost:9092", 0
	for _, l := range b.Listeners {
		rank := 1
		if !web.IsLoopback(l.AdvertisedHost) && l.AdvertisedPort == l.Port {
			rank = 2
		}
		if rank > bestRank && !l.Controller && l.Name != container.RPCListener && l.Protocol.String() == protocol {
			best, bestRank = dialable(l.Host, int(l.Port)), rank
		}
	}
	return best
}

// dialer returns a function that reaches the listener at bound also by its advertised address, which may
// be valid only on the host.
func (b localBroker) dialer(bound string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		for _, l := range b.Listeners {
			if dialable(l.Host, int(l.Port)) == bound && dialable(l.AdvertisedHost, int(l.AdvertisedPort)) == address {
				address = bound
			}
		}
		return (&net.Dialer{Timeout: attemptTimeout}).DialContext(ctx, network, address)
	}
}

func dialable(host string, port int) string {
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}
