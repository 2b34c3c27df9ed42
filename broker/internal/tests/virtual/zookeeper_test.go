//go:build synctests

package virtual

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"net"
	"path"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
)

const zooKeeperAddress = clientsIP + ":2181"

// zooKeeper serves the requests with which brokers find each other. It has one directory of ephemeral znodes, which
// end with their connections. compat-tests/zookeeper and compat-tests/compose use a real server.
type zooKeeper struct {
	mu       sync.Mutex
	znodes   map[string]znode
	sequence int
	watchers map[chan []byte]string // the watched path, by session
}

type znode struct {
	data    []byte
	session chan []byte
}

// startZooKeeper serves zooKeeperAddress until the end of the story. Further calls do nothing.
func (c *Cluster) startZooKeeper() {
	l, err := c.clients.Listen("tcp", zooKeeperAddress)
	if err != nil {
		return
	}
	z := &zooKeeper{znodes: map[string]znode{}, watchers: map[chan []byte]string{}}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go z.serve(conn)
		}
	}()
}

func (z *zooKeeper) serve(conn net.Conn) {
	session := make(chan []byte, 16)
	go func() {
		defer conn.Close()
		for frame := range session {
			_, _ = conn.Write(kbin.AppendBytes(nil, frame)) // the reader notices an error
		}
	}()
	defer func() {
		z.mu.Lock()
		defer z.mu.Unlock()
		maps.DeleteFunc(z.znodes, func(_ string, n znode) bool { return n.session == session })
		z.notify()
		close(session)
	}()
	for isFirst := true; ; isFirst = false {
		var size int32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		if isFirst { // version, timeout, session id, password
			session <- kbin.AppendBytes(kbin.AppendInt64(kbin.AppendInt32(make([]byte, 4), 18000), 1), make([]byte, 16))
		} else {
			z.handle(session, &kbin.Reader{Src: request})
		}
	}
}

func zooKeeperHeader(xid, code int32) []byte {
	return kbin.AppendInt32(kbin.AppendInt64(kbin.AppendInt32(nil, xid), 0), code)
}

func (z *zooKeeper) handle(session chan []byte, r *kbin.Reader) {
	const create, remove, getData, getChildren, noNode, statSize = 1, 2, 4, 12, -101, 68
	z.mu.Lock()
	defer z.mu.Unlock()
	xid, op, name := r.Int32(), r.Int32(), string(r.Bytes())
	response := zooKeeperHeader(xid, 0)
	switch op {
	case create:
		z.sequence++
		name = fmt.Sprintf("%s%010d", name, z.sequence)
		z.znodes[name], response = znode{r.Bytes(), session}, kbin.AppendBytes(response, []byte(name))
		z.notify()
	case remove:
		delete(z.znodes, name)
		z.notify()
	case getData:
		if n, ok := z.znodes[name]; ok {
			response = append(kbin.AppendBytes(response, n.data), make([]byte, statSize)...)
		} else {
			response = zooKeeperHeader(xid, noNode)
		}
	case getChildren:
		if r.Bool() {
			z.watchers[session] = name
		}
		response = kbin.AppendInt32(response, int32(len(z.znodes)))
		for child := range z.znodes {
			response = kbin.AppendBytes(response, []byte(path.Base(child)))
		}
		response = append(response, make([]byte, statSize)...)
	}
	session <- response
}

func (z *zooKeeper) notify() {
	const childrenChanged, connected = 4, 3
	for session, dir := range z.watchers {
		session <- kbin.AppendBytes(kbin.AppendInt32(kbin.AppendInt32(zooKeeperHeader(-1, 0), childrenChanged), connected), []byte(dir))
	}
	clear(z.watchers)
}
