package proxyrun

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"weir/internal/net/socket"
	"weir/internal/sys/syserr"
	"weir/proxy"
	"weir/proxy/file"
)

// handOverLimit is how long a running proxy and the one that replaces it wait for each other.
const handOverLimit = time.Minute

// inheritance is what a running proxy says about itself before it sends its sockets. Proxies of
// different versions exchange it.
type inheritance struct {
	Sockets int
	Brokers []proxy.KnownBroker
}

// predecessor is the running proxy that this process replaces. A nil predecessor stands for none.
//
// The running proxy first sends its listening sockets, see handover.go. This process gets
// ready with them, but accepts no connections yet. If anything fails until then, it ends, and the
// running proxy goes on. After takeOver, this process accepts the connections.
type predecessor struct {
	conn    net.Conn
	brokers []proxy.KnownBroker
	gone    chan struct{} // closed when the running proxy has given way

	mu      sync.Mutex // the proxy may open ports at any time
	sockets []takenSocket
}

type takenSocket struct {
	file *os.File
	addr net.Addr
}

// findPredecessor gets the sockets of the proxy that runs with a configuration file. It returns nil
// if there is no such proxy.
func findPredecessor(config string) (*predecessor, error) {
	if !canReplace {
		return nil, errors.New("--replace is not supported on Windows: stop the proxy and start it again")
	}
	directory, err := file.ReadStateDirectory(config)
	if err != nil {
		return nil, err
	}
	conn, err := net.Dial("unix", filepath.Join(directory, controlName))
	if errors.Is(err, os.ErrNotExist) || syserr.IsRefused(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the running proxy is unreachable: %w", err)
	}
	b := &predecessor{conn: conn, gone: make(chan struct{})}
	if err := b.receive(); err != nil {
		b.close()
		return nil, fmt.Errorf("the running proxy does not hand over its ports: %w", err)
	}
	return b, nil
}

// receive asks the running proxy for its sockets.
func (b *predecessor) receive() error {
	if err := b.conn.SetDeadline(time.Now().Add(handOverLimit)); err != nil {
		return err
	}
	q, err := http.NewRequestWithContext(context.Background(), http.MethodPost, "http://proxy/replace", nil)
	if err != nil {
		return err
	}
	if err := q.Write(b.conn); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(b.conn), q)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 16<<20))
	if err != nil {
		return err
	}
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return errors.New("its version does not support that: stop it and start this one")
	default:
		return errors.New(strings.TrimSpace(string(text)))
	}
	var all inheritance
	if err := json.Unmarshal(text, &all); err != nil {
		return err
	}
	b.brokers = all.Brokers
	if _, err := b.conn.Write([]byte{1}); err != nil { // the reader above has nothing more to read
		return err
	}
	return b.receiveSockets(all.Sockets)
}

func (b *predecessor) receiveSockets(count int) error {
	for range count {
		f, err := receiveSocket(b.conn.(*net.UnixConn))
		if err != nil {
			return err
		}
		b.sockets = append(b.sockets, takenSocket{file: f})
		l, err := net.FileListener(f)
		if err != nil {
			return err
		}
		b.sockets[len(b.sockets)-1].addr = l.Addr()
		l.Close() // the file stays open
	}
	return nil
}

// checkPorts returns an error for a cluster that clients would not find again.
func (b *predecessor) checkPorts(clusters []proxy.Cluster) error {
	for _, c := range clusters {
		if b != nil && strings.HasSuffix(c.Listen, ":0") {
			return fmt.Errorf("--replace requires a fixed port for clients: cluster %q listens on %s", c.Name, c.Listen)
		}
	}
	return nil
}

// listen is like net.Listen, but uses the socket of the running proxy if it has one for the
// address. Beside a running proxy it probes no port, because that proxy would accept the probe.
func (b *predecessor) listen(network, addr string) (net.Listener, error) {
	if b == nil {
		return socket.Listen(network, addr)
	}
	want, err := net.ResolveTCPAddr(network, addr)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.sockets {
		have, ok := s.addr.(*net.TCPAddr)
		isAny := ok && isUnspecified(have.IP) && isUnspecified(want.IP)
		if ok && have.Port == want.Port && (isAny || have.IP.Equal(want.IP)) {
			return b.holdSocket(s)
		}
	}
	return net.Listen(network, addr)
}

func isUnspecified(ip net.IP) bool { return len(ip) == 0 || ip.IsUnspecified() }

// control returns the socket for commands, or nil if there is none.
func (b *predecessor) control() (net.Listener, error) {
	if b == nil {
		return nil, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.sockets {
		if s.addr.Network() == "unix" {
			return b.holdSocket(s)
		}
	}
	return nil, nil
}

// holdSocket returns a listener that accepts no connections until the running proxy has given way.
func (b *predecessor) holdSocket(s takenSocket) (net.Listener, error) {
	l, err := net.FileListener(s.file)
	if err != nil {
		return nil, err
	}
	return &heldListener{Listener: l, begin: b.gone, closed: make(chan struct{})}, nil
}

// takeOver lets the running proxy give way. It returns an error only if that proxy goes on. Call
// close when this process serves clients.
func (b *predecessor) takeOver() error {
	if b == nil {
		return nil
	}
	err := b.conn.SetDeadline(time.Now().Add(handOverLimit))
	if err == nil {
		_, err = b.conn.Write([]byte{1})
	}
	if err == nil {
		_, err = io.ReadFull(b.conn, make([]byte, 1))
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("the running proxy did not complete the handover, and continues to run")
	}
	close(b.gone) // after any other error, the running proxy has ended
	return nil
}

// close ends the connection to the running proxy, which then ends or, before takeOver, goes on.
func (b *predecessor) close() {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.sockets {
		s.file.Close()
	}
	b.sockets = nil
	b.conn.Close()
}

// heldListener waits until begin is closed before it accepts the first connection.
type heldListener struct {
	net.Listener
	begin  <-chan struct{}
	closed chan struct{}
	once   sync.Once
}

func (l *heldListener) Accept() (net.Conn, error) {
	select {
	case <-l.begin:
		return l.Listener.Accept()
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *heldListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// SyscallConn lets the next process take over the socket.
func (l *heldListener) SyscallConn() (syscall.RawConn, error) {
	return l.Listener.(syscall.Conn).SyscallConn()
}
