package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"weir/config"
	"weir/internal/net/socket"
	"weir/internal/sys/syserr"
)

// Listener is one of the sockets that the broker listens on.
type Listener struct {
	net.Listener
	Endpoint config.Listener // as configured, with the advertised host and port
}

// Listen opens the sockets of all configured listeners. A listener may have several addresses. By
// default, and with the host localhost, it has both loopback addresses, or only the IPv4 address if
// the machine has no IPv6. listen may be nil. After an error, no socket stays open.
func Listen(
	ctx context.Context, s *config.Static,
	listen func(network, address string) (net.Listener, error),
) ([]*Listener, error) {
	configured, err := config.Listeners(s)
	if err != nil {
		return nil, err
	}
	var all []*Listener
	ownName := sync.OnceValue(func() string { return machineName(ctx, os.Hostname, net.DefaultResolver) })
	ports := map[string]int32{} // by name, of listeners that asked for a free port
	for _, e := range configured {
		port := e.Port
		if port == 0 {
			port = ports[e.Name]
		}
		host := e.Host
		if strings.EqualFold(host, "localhost") && slices.ContainsFunc(configured, func(o config.Listener) bool {
			return o.Host == "::1" && o.Port == e.Port && o.Port != 0
		}) {
			host = "127.0.0.1" // the other listener has ::1
		}
		sockets, err := openSockets(s, e, net.JoinHostPort(host, strconv.Itoa(int(port))), listen)
		if err != nil {
			for _, l := range all {
				l.Close()
			}
			return nil, err
		}
		if len(sockets) == 0 {
			continue
		}
		if tcp, ok := sockets[0].Addr().(*net.TCPAddr); ok && e.Port == 0 {
			ports[e.Name] = int32(tcp.Port)
		}
		if e.AdvertisedPort == 0 {
			e.AdvertisedPort = ports[e.Name]
		}
		switch e.AdvertisedHost {
		case "", "0.0.0.0", "::": // controller listeners have the last two
			e.AdvertisedHost = ownName()
		}
		for _, nl := range sockets {
			all = append(all, &Listener{nl, e})
		}
	}
	if len(all) == 0 {
		return nil, errors.New("no address to listen on")
	}
	return all, nil
}

// openSockets listens on one address. If the address is optional and does not exist on this
// machine, it returns no socket and no error.
func openSockets(
	s *config.Static, e config.Listener, address string, listen socket.ListenFunc,
) ([]net.Listener, error) {
	sockets, err := socket.ListenAll(listen, address)
	if err != nil {
		if e.Optional && !syserr.IsAddressInUse(err) {
			return nil, nil
		}
		return nil, fmt.Errorf("listener %s: cannot listen on %s: %w", e.Name, address,
			socket.Cause(err))
	}
	for _, nl := range sockets {
		err = errors.Join(err, setSocketOptions(nl, s))
	}
	if err != nil {
		for _, nl := range sockets {
			nl.Close()
		}
		return nil, fmt.Errorf("listener %s on %s: %w", e.Name, address, err)
	}
	return sockets, nil
}

// setSocketOptions applies socket.listen.backlog.size, socket.receive.buffer.bytes and
// socket.send.buffer.bytes to a listening socket. Its connections inherit the buffers.
//
// Differs from Kafka: socket.listen.backlog.size, socket.receive.buffer.bytes and
// socket.send.buffer.bytes apply only where they are set. Their defaults are shown to clients, but
// leave the backlog and the buffers to the system, which sizes buffers for each connection.
func setSocketOptions(nl net.Listener, s *config.Static) error {
	sc, ok := nl.(syscall.Conn)
	if !ok {
		return nil
	}
	setting := func(name string) int {
		if !s.IsSet(name) {
			return -1
		}
		return s.Int(name)
	}
	backlog := setting("socket.listen.backlog.size")
	receive := setting("socket.receive.buffer.bytes")
	send := setting("socket.send.buffer.bytes")
	if backlog < 0 && receive < 0 && send < 0 {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = setDescriptorOptions(fd, backlog, receive, send) })
	return errors.Join(err, failed)
}
