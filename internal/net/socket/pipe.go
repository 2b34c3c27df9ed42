package socket

import (
	"errors"
	"io"
	"net"
)

// Pipe is like net.Pipe, but a closed end fails with net.ErrClosed as a socket does. Kafka clients
// retry after that error.
func Pipe() (a, b net.Conn) {
	a, b = net.Pipe()
	return pipe{a}, pipe{b}
}

type pipe struct{ net.Conn }

func (p pipe) Read(b []byte) (int, error)  { return asSocket(p.Conn.Read(b)) }
func (p pipe) Write(b []byte) (int, error) { return asSocket(p.Conn.Write(b)) }

func asSocket(n int, err error) (int, error) {
	if errors.Is(err, io.ErrClosedPipe) {
		err = net.ErrClosed
	}
	return n, err
}

// From returns nc with another remote IP address, and port 0.
func From(nc net.Conn, ip string) net.Conn { return &relayed{nc, ip} }

type relayed struct {
	net.Conn
	ip string
}

func (r *relayed) RemoteAddr() net.Addr { return r }
func (r *relayed) Network() string      { return "tcp" }
func (r *relayed) String() string       { return net.JoinHostPort(r.ip, "0") }
