package socket

import (
	"errors"
	"net"
	"sync"
)

// ListenJoined is like ListenAll, but returns one listener for all sockets.
func ListenJoined(listen ListenFunc, address string) (net.Listener, error) {
	all, err := ListenAll(listen, address)
	switch {
	case err != nil:
		return nil, err
	case len(all) == 1:
		return all[0], nil
	}
	return &joined{parts: all, results: make(chan accepted)}, nil
}

// Parts returns the sockets of a listener that ListenJoined has returned.
func Parts(l net.Listener) []net.Listener {
	if j, ok := l.(*joined); ok {
		return j.parts
	}
	return []net.Listener{l}
}

// joined accepts the connections of several sockets. Once Accept was called, it must be called until
// it returns net.ErrClosed, because Close does not drop a connection that a socket has accepted.
type joined struct {
	parts   []net.Listener
	start   sync.Once
	results chan accepted // closed when all sockets are
}

type accepted struct {
	conn net.Conn
	err  error
}

func (j *joined) Accept() (net.Conn, error) {
	j.start.Do(func() { go j.acceptAll() })
	if r, ok := <-j.results; ok {
		return r.conn, r.err
	}
	return nil, net.ErrClosed
}

func (j *joined) acceptAll() {
	var running sync.WaitGroup
	for _, part := range j.parts {
		running.Go(func() {
			for {
				conn, err := part.Accept()
				if errors.Is(err, net.ErrClosed) {
					return
				}
				j.results <- accepted{conn, err}
			}
		})
	}
	running.Wait()
	close(j.results)
}

func (j *joined) Addr() net.Addr { return j.parts[0].Addr() }

func (j *joined) Close() (err error) {
	for _, part := range j.parts {
		err = errors.Join(err, part.Close())
	}
	return err
}
