package stream

import (
	"context"
	"crypto/hmac"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"strings"
	"sync"
	"time"

	"weir/internal/net/handshake"
)

// Config configures a Hub.
type Config struct {
	Key      []byte          // cluster.key; if empty, streams are not authenticated
	Identity func() Identity // returns the current identity of this node
	// Dial returns an authenticated connection, or ErrNoLogin.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Connect opens a connection without TLS and authentication, on which nothing is sent. It is
	// needed only after ErrNoLogin.
	Connect func(ctx context.Context, network, address string) (net.Conn, error)
	Address string // the address at which other nodes reach this one, host:port
	// Joining is closed when a node that asks to join knows its cluster. Streams that arrive
	// earlier wait for it. If it is nil, streams do not wait.
	Joining <-chan struct{}
	// Admit may reject a stream after its handshake. The other end only sees it close. It may be nil.
	Admit func(Kind, Identity) error
	// OtherCluster is called at both ends if a stream that only members open leads to another cluster. It may be nil.
	OtherCluster func(address, reason string, isOutbound bool)
	// Handle contains a handler for each kind of accepted stream. The stream is closed when the
	// handler returns.
	Handle map[Kind]func(net.Conn, Identity)
}

// Hub opens and accepts the streams of a node. Its methods are safe for concurrent use.
type Hub struct {
	cfg    Config
	limit  time.Duration // handshakeTimeout; tests on busy machines need more
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex
	streams map[net.Conn]struct{} // accepted streams, closed with the hub
	closed  bool
	running sync.WaitGroup // calls of Accept
	reverse reverse
}

// handshakeTimeout bounds the handshake, from the first byte of a stream until both ends have
// identified themselves.
const handshakeTimeout = 5 * time.Second

// maxStreams bounds the accepted streams. A cluster has few nodes, with a few streams between each
// pair.
const maxStreams = 4096

// New returns a Hub.
func New(c Config) *Hub {
	h := &Hub{cfg: c, limit: handshakeTimeout, streams: map[net.Conn]struct{}{}}
	h.cfg.Handle = map[Kind]func(net.Conn, Identity){Reverse: h.keepReverse}
	maps.Copy(h.cfg.Handle, c.Handle)
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// Address returns the address at which other nodes reach this one, host:port.
func (h *Hub) Address() string { return h.cfg.Address }

// Open opens a stream to the node at an address and returns the identity of that node. The error
// wraps a *Refused if the other end refuses the stream, and ErrVersion if it uses another version.
func (h *Hub) Open(ctx context.Context, kind Kind, address string) (net.Conn, Identity, error) {
	return h.open(ctx, kind, address, h.cfg.Identity)
}

// OpenToAnyCluster opens a stream of kind Call as a node without a cluster does, so the other end may belong to
// any. It is authenticated like every stream.
func (h *Hub) OpenToAnyCluster(ctx context.Context, address string) (net.Conn, error) {
	nc, _, err := h.open(ctx, Call, address, func() Identity { return Identity{Node: -1, Incarnation: h.cfg.Identity().Incarnation} })
	return nc, err
}

func (h *Hub) open(ctx context.Context, kind Kind, address string, as func() Identity) (net.Conn, Identity, error) {
	ctx, cancel := handshake.WithTimeout(ctx, h.limit)
	defer cancel()
	// Two nodes that invite each other would otherwise nest their Reverse streams without end.
	mayReverse := kind != Reverse
	for {
		var nc net.Conn
		if mayReverse {
			nc, _ = h.reverse.takeStream(address)
		}
		if nc == nil {
			var err error
			if nc, err = h.cfg.Dial(ctx, "tcp", address); err == nil {
				return h.openOn(ctx, nc, kind, address, as)
			}
			if mayReverse && errors.Is(err, ErrNoLogin) {
				nc, err = h.awaitReverse(ctx, address)
			}
			if err != nil {
				return nil, Identity{}, err
			}
		}
		stream, who, err := h.openOn(ctx, nc, kind, address, as)
		if err == nil || errors.As(err, new(*Refused)) || ctx.Err() != nil {
			return stream, who, err
		}
	}
}

// openOn opens a stream on a connection, and closes the connection after an error.
func (h *Hub) openOn(
	ctx context.Context, nc net.Conn, kind Kind, address string, as func() Identity,
) (net.Conn, Identity, error) {
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	var who Identity
	err := handshake.Step(ctx, func() (err error) { who, err = h.openHandshake(nc, kind, as); return err })
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		nc.Close()
		if refused, ok := errors.AsType[*Refused](err); ok {
			h.noteRefusal(kind, address, refused.Reason, true)
		}
		return nil, who, fmt.Errorf("%s stream to %s: %w", kind, address, err)
	}
	nc.SetDeadline(time.Time{})
	return nc, who, nil
}

// openHandshake performs the handshake for the node that opens the stream.
func (h *Hub) openHandshake(nc net.Conn, kind Kind, as func() Identity) (Identity, error) {
	mine := newHello(kind, h.cfg.Key, as()).encode(Prefix)
	if _, err := nc.Write(mine); err != nil {
		return Identity{}, err
	}
	var status [1]byte
	if _, err := io.ReadFull(nc, status[:]); err != nil {
		if errors.Is(err, io.EOF) {
			err = errors.New("the peer closed the connection without a response: check that the address is a " +
				"listener of a Weir broker")
		}
		return Identity{}, err
	}
	body, err := readFrame(nc)
	switch {
	case err != nil:
		return Identity{}, err
	case status[0] == statusRefused:
		return Identity{}, &Refused{string(body)}
	case status[0] == statusDenied:
		return Identity{}, &Denied{string(body)}
	case status[0] != statusWelcome:
		return Identity{}, errNoHello
	}
	if len(h.cfg.Key) > 0 {
		if len(body) < proofSize {
			return Identity{}, &Refused{"the other node has no cluster.key"}
		}
		said := body[:len(body)-proofSize]
		if !hmac.Equal(keyProof(h.cfg.Key, "accepted", mine, said), body[len(body)-proofSize:]) {
			return Identity{}, &Refused{"the other node has a different cluster.key"}
		}
		if _, err := nc.Write(keyProof(h.cfg.Key, "opened", mine, said)); err != nil {
			return Identity{}, err
		}
		body = said
	}
	other, err := parseHello(body)
	if err != nil {
		return Identity{}, err
	}
	if why := identityMismatch(as(), other.identity, kind); why != "" {
		return other.identity, &Refused{why}
	}
	return other.identity, checkGeneration(as(), other.identity, kind)
}

// Accept handles a connection whose first byte was Prefix. rest is the data that was already read,
// including that byte. Accept returns when the stream has ended, and closes it. The error is the
// reason for which the stream was refused; the other end has received it too.
func (h *Hub) Accept(nc net.Conn, rest []byte) error {
	defer nc.Close()
	if !h.addStream(nc) {
		return nil
	}
	defer h.removeStream(nc)
	if len(rest) > 1 {
		nc = &prefixedConn{Conn: nc, rest: rest[1:]}
	}
	nc.SetDeadline(time.Now().Add(h.limit))
	opened, err := h.acceptHandshake(nc)
	if err == nil { // only now, so that the other end learns this node's generation
		err = checkGeneration(h.cfg.Identity(), opened.identity, opened.kind)
	}
	if err == nil && h.cfg.Admit != nil {
		err = h.cfg.Admit(opened.kind, opened.identity)
	}
	if err != nil {
		return err
	}
	nc.SetDeadline(time.Time{})
	h.cfg.Handle[opened.kind](nc, opened.identity)
	return nil
}

// Deny answers a connection like Accept, but its user may not open streams. The other end gets the
// reason, as a *Denied.
func (h *Hub) Deny(nc net.Conn, rest []byte, reason string) {
	defer nc.Close()
	if len(rest) > 1 {
		nc = &prefixedConn{Conn: nc, rest: rest[1:]}
	}
	nc.SetDeadline(time.Now().Add(h.limit))
	// If unread data were left, the system could drop the reason.
	if _, err := readFrame(nc); err == nil {
		nc.Write(encodeRefusal(statusDenied, reason))
	}
}

type keyError struct{ error }

func (e keyError) Unwrap() error { return e.error }

// IsKeyError reports whether Accept failed because the other end did not prove the same cluster.key.
func IsKeyError(err error) bool { return errors.As(err, new(keyError)) }

// acceptHandshake performs the handshake for the node that accepts the stream.
func (h *Hub) acceptHandshake(nc net.Conn) (*hello, error) {
	body, err := readFrame(nc)
	if err == nil && h.ctx.Err() != nil {
		err = h.ctx.Err()
	}
	var opened *hello
	if err == nil {
		opened, err = parseHello(body)
	}
	if err == nil {
		h.awaitCluster(opened)
		if err = h.checkHello(opened); err != nil {
			h.noteRefusal(opened.kind, nc.RemoteAddr().String(), err.Error(), false)
		}
	}
	if err != nil {
		nc.Write(encodeRefusal(statusRefused, err.Error()))
		return nil, err
	}
	answer := newHello(opened.kind, h.cfg.Key, h.cfg.Identity()).encode(statusWelcome)
	if len(h.cfg.Key) == 0 {
		_, err = nc.Write(answer)
		return opened, err
	}
	theirs := opened.encode(Prefix)
	said := append([]byte(nil), answer[headSize:]...)
	answer = append(answer, keyProof(h.cfg.Key, "accepted", theirs, said)...)
	setLength(answer)
	if _, err := nc.Write(answer); err != nil {
		return nil, err
	}
	got := make([]byte, proofSize)
	if _, err := io.ReadFull(nc, got); err != nil {
		return nil, keyError{fmt.Errorf("the other node did not prove that it has this node's "+
			"cluster.key: %w", err)}
	}
	if !hmac.Equal(got, keyProof(h.cfg.Key, "opened", theirs, said)) {
		return nil, keyError{errors.New("the other node has a different cluster.key")}
	}
	return opened, nil
}

func (h *Hub) noteRefusal(kind Kind, address, reason string, isOutbound bool) {
	if kind != Call && h.cfg.OtherCluster != nil && strings.HasPrefix(reason, otherCluster) {
		h.cfg.OtherCluster(address, reason, isOutbound)
	}
}

// awaitCluster gives a node that is joining time to learn its cluster. Streams of kind Call do not
// wait, because joining itself may depend on them.
func (h *Hub) awaitCluster(opened *hello) {
	mine := h.cfg.Identity()
	if h.cfg.Joining == nil || opened.kind == Call || opened.identity.Cluster == "" ||
		mine.Cluster != "" || mine.Quorum != "" {
		return
	}
	t := time.NewTimer(h.limit)
	defer t.Stop()
	select {
	case <-h.cfg.Joining:
	case <-h.ctx.Done():
	case <-t.C:
	}
}

// checkHello returns the reason to refuse a stream, or nil.
func (h *Hub) checkHello(opened *hello) error {
	if h.cfg.Handle[opened.kind] == nil {
		return fmt.Errorf("this node does not accept streams of kind %d", opened.kind)
	}
	switch has := len(h.cfg.Key) > 0; {
	case has && opened.flags&keyed == 0:
		return keyError{errors.New("this node has a cluster.key, but the other node has none")}
	case !has && opened.flags&keyed != 0:
		return keyError{errors.New("this node has no cluster.key, but the other node has one")}
	}
	if why := identityMismatch(h.cfg.Identity(), opened.identity, opened.kind); why != "" {
		return errors.New(why)
	}
	return nil
}

func (h *Hub) addStream(nc net.Conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed || len(h.streams) >= maxStreams {
		return false
	}
	h.streams[nc] = struct{}{}
	h.running.Add(1)
	return true
}

func (h *Hub) removeStream(nc net.Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.streams, nc)
	h.running.Done()
}

// Close closes all accepted streams and waits for their handlers.
func (h *Hub) Close() {
	h.cancel()
	h.mu.Lock()
	h.closed = true
	for nc := range h.streams {
		nc.Close()
	}
	h.mu.Unlock()
	h.running.Wait()
}

// prefixedConn is a connection from which some data was already read.
type prefixedConn struct {
	net.Conn
	rest []byte
}

// Read returns the data that was read before, and then that of the connection.
func (b *prefixedConn) Read(p []byte) (int, error) {
	if len(b.rest) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}
