package container

import (
	"net"
	"strings"
	"sync"

	"weir/internal/sys/syserr"
)

// publishedListener is the listener that the image adds on port 9092, see published.
const publishedListener = "PUBLISHED://0.0.0.0:9092"

// listenPublished is like net.Listen. But containers can share the network of the host, and then
// another broker may use port 9092. This broker does without the port, because its own listener is
// on another port.
func listenPublished(network, address string) (net.Listener, error) {
	l, err := net.Listen(network, address)
	if syserr.IsAddressInUse(err) && strings.HasSuffix(publishedListener, "//"+address) {
		return &silent{closed: make(chan struct{})}, nil
	}
	return l, err
}

// silent is a listener without connections.
type silent struct {
	close  sync.Once
	closed chan struct{}
}

func (s *silent) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s *silent) Close() error {
	s.close.Do(func() { close(s.closed) })
	return nil
}

func (s *silent) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 9092} }
