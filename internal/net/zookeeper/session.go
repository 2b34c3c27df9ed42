package zookeeper

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"weir/internal/sys/slowlock"
	"weir/internal/sys/syserr"
)

// ErrUnusable is a failure that waiting does not end: the server rejects Weir, or is not ZooKeeper.
var ErrUnusable = errors.New("cannot use ZooKeeper")

// IsStarting reports whether an error of Open or of a request shows that a server's host is up.
func IsStarting(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		_, isLookup := errors.AsType[*net.DNSError](err)
		return !isLookup && syserr.IsRefused(err)
	}
	return err != nil && !errors.Is(err, ErrUnusable)
}

// Dial opens a connection.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

const (
	connectTimeout = 5 * time.Second
	attemptPause   = 500 * time.Millisecond
	maxRequest     = 64 << 10
	maxResponse    = 256 << 10
)

// Session is a ZooKeeper session. It ends with its connection, and is never resumed: a ZooKeeper that
// was recreated without its data rejects a client that has seen later transactions, forever. After
// an error, close it and open another. It is not safe for concurrent use.
type Session struct {
	zk     *zk.Conn
	quit   func() // closes zk
	socket net.Conn
	lost   context.Context
	root   string   // the chroot, without a trailing slash
	dir    string   // the parent of the brokers' znodes
	acl    []zk.ACL // of its znode
	own    string   // the path of this session's znode, or ""
}

// Open tries all servers concurrently, and returns the first session. While an attempt hangs, it starts
// further ones: a ZooKeeper that is starting accepts connections that it never serves or closes.
func Open(ctx context.Context, a Address, dial Dial, timeout time.Duration) (*Session, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	type result struct {
		session *Session
		err     error
	}
	results, pending := make(chan result), 0
	attempt := func() {
		for _, server := range a.Servers {
			pending++
			go func() {
				s, err := openAt(ctx, server, dial, timeout)
				results <- result{s, err}
			}()
		}
	}
	again := time.NewTicker(attemptPause)
	defer again.Stop()
	var first *Session
	err := fmt.Errorf("%w: its address has no server", ErrUnusable)
	for attempt(); pending > 0; {
		var r result
		select {
		case <-again.C:
			if ctx.Err() == nil {
				attempt()
			}
			continue
		case r = <-results:
			pending--
		}
		switch {
		case r.err != nil:
			if errors.Is(err, ErrUnusable) || IsStarting(r.err) { // the ensemble is unusable only if all servers are
				err = r.err
			}
		case first == nil:
			first = r.session
			cancel()
		default:
			r.session.Close()
		}
	}
	if first == nil {
		return nil, err
	}
	first.root = strings.TrimSuffix(a.Chroot, "/")
	first.dir = first.root + "/weir/brokers"
	return first, nil
}

func openAt(ctx context.Context, server string, dial Dial, timeout time.Duration) (*Session, error) {
	socket, err := dial(ctx, "tcp", server)
	if err != nil {
		return nil, err
	}
	lost, lose := context.WithCancelCause(context.Background())
	established := make(chan struct{})
	once := &oneConnection{server: server, conn: &checkedConn{Conn: socket, in: bufio.NewReader(socket), reject: lose}}
	conn, _, err := zk.Connect([]string{server}, timeout, zk.WithHostProvider(once), zk.WithDialer(once.dial),
		zk.WithLogger(log.New(io.Discard, "", 0)), zk.WithMaxBufferSize(maxResponse), zk.WithMaxConnBufferSize(maxRequest),
		zk.WithEventCallback(func(e zk.Event) {
			switch {
			case e.Type != zk.EventSession:
			case e.State == zk.StateHasSession:
				close(established)
			case e.State == zk.StateDisconnected:
				lose(fmt.Errorf("%s closed the connection", server))
			}
		}))
	if err != nil {
		lose(nil)
		return nil, errors.Join(err, socket.Close())
	}
	var closing slowlock.Once // the library waits for the server under a sync.Once
	quit := func() { closing.Do(conn.Close) }
	context.AfterFunc(lost, func() {
		socket.Close()
		quit() // fails the requests in progress
	})
	select {
	case <-established:
		return &Session{zk: conn, quit: quit, socket: socket, lost: lost, acl: zk.WorldACL(zk.PermAll)}, nil
	case <-lost.Done():
	case <-ctx.Done():
		lose(fmt.Errorf("%s did not respond: %w", server, ctx.Err()))
	}
	return nil, context.Cause(lost)
}

// Close ends the session. If the connection is lost, its znode stays until the session times out.
func (s *Session) Close() {
	if s.lost.Err() == nil {
		s.quit()
	}
	s.socket.Close()
}

// do runs requests. If the context ends meanwhile, so does the session.
func (s *Session) do(ctx context.Context, requests func() error) error {
	defer context.AfterFunc(ctx, s.Close)()
	err := requests()
	if err == nil {
		return nil
	}
	// The library has no name for ZooKeeper's SESSIONCLOSEDREQUIRESASLAUTH.
	if strings.HasSuffix(err.Error(), ": -124") {
		return fmt.Errorf("%w: it requires SASL authentication", ErrUnusable)
	}
	if errors.Is(err, zk.ErrNoAuth) {
		return fmt.Errorf("%w: an ACL protects %s (%w): use zookeeper.set.acl with the password that created it, or another chroot",
			ErrUnusable, s.dir, err)
	}
	for _, final := range []error{zk.ErrAuthFailed, zk.ErrInvalidACL, zk.ErrInvalidPath, zk.ErrBadArguments} {
		if errors.Is(err, final) {
			return fmt.Errorf("%w: access to %s failed: %w", ErrUnusable, s.dir, err)
		}
	}
	return err
}

// oneConnection is a zk.HostProvider and a zk.Dialer for a connection that is already open.
type oneConnection struct {
	server string
	conn   net.Conn // nil after dial
}

func (*oneConnection) Init([]string) error    { return nil }
func (*oneConnection) Len() int               { return 1 }
func (*oneConnection) Connected()             {}
func (o *oneConnection) Next() (string, bool) { return o.server, o.conn == nil }

func (o *oneConnection) dial(string, string, time.Duration) (conn net.Conn, err error) {
	if conn, o.conn = o.conn, nil; conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

// checkedConn rejects a server that is not ZooKeeper. The library would take its first four bytes for
// a length, and allocate up to 4 GiB.
type checkedConn struct {
	net.Conn
	in        *bufio.Reader
	isChecked bool
	reject    func(error)
}

func (c *checkedConn) Read(p []byte) (int, error) {
	if !c.isChecked {
		head, err := c.in.Peek(4)
		if err != nil {
			return 0, err
		}
		if binary.BigEndian.Uint32(head) > maxResponse {
			what := "requires TLS, or is another kind of server"
			if strings.HasPrefix(standInGreeting, string(head)) {
				what = "is Weir's stand-in, not a real ZooKeeper"
			}
			err := fmt.Errorf("%w: %s %s", ErrUnusable, c.RemoteAddr(), what)
			c.reject(err)
			return 0, err
		}
		c.isChecked = true
	}
	return c.in.Read(p)
}
