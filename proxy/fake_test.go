package proxy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/proxy/filter"
)

func init() {
	drainTime = time.Minute         // the machine may be busy
	defaultRefresh = 24 * time.Hour // the fakes expect only their test's requests
}

// fake is an upstream broker whose responses the test chooses.
type fake struct {
	l     net.Listener
	mu    sync.Mutex
	seen  []protocol.Header // the headers of all requests, with cloned client ids
	conns map[net.Conn]bool
	wg    sync.WaitGroup

	// serve handles whole connections if it is set. It may be set while the fake runs.
	serve atomic.Pointer[func(net.Conn)]
	// answer returns the response to a request; nil sends none.
	answer func(h protocol.Header, req kmsg.Request) kmsg.Response
}

func newFake(t testing.TB) *fake {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fake{l: l}
	return f
}

// refusing returns an address that refuses connections. A connection of this test uses the port, so
// that no other process can listen there.
func refusing(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc.LocalAddr().String()
}

// run accepts connections until the test ends.
func (f *fake) run(t testing.TB) *fake {
	f.conns = map[net.Conn]bool{}
	f.wg.Add(1)
	go func() {
		defer f.wg.Done()
		for {
			nc, err := f.l.Accept()
			if err != nil {
				return
			}
			f.mu.Lock()
			f.conns[nc] = true
			f.mu.Unlock()
			f.wg.Add(1)
			go func() {
				defer f.wg.Done()
				defer nc.Close()
				if serve := f.serve.Load(); serve != nil {
					(*serve)(nc)
				} else {
					f.talk(nc)
				}
				f.mu.Lock()
				delete(f.conns, nc)
				f.mu.Unlock()
			}()
		}
	}()
	t.Cleanup(func() {
		f.stop(nil)
		f.wg.Wait()
	})
	return f
}

// stop closes all connections. New connections are handled by serve; if it is nil, none are
// accepted.
func (f *fake) stop(serve func(net.Conn)) {
	if serve == nil {
		f.l.Close()
	} else {
		f.serve.Store(&serve)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for nc := range f.conns {
		nc.Close()
	}
}

func (f *fake) addr() string { return f.l.Addr().String() }

func (f *fake) hostPort() (string, int32) {
	a := f.l.Addr().(*net.TCPAddr)
	return a.IP.String(), int32(a.Port)
}

func (f *fake) requests() []protocol.Header {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]protocol.Header(nil), f.seen...)
}

// talk answers one request after another.
func (f *fake) talk(nc net.Conn) {
	for {
		frame, err := readFrame(nc)
		if err != nil {
			return
		}
		h, body, err := protocol.ParseHeader(frame)
		if err != nil {
			return
		}
		h.ClientID = bytes.Clone(h.ClientID)
		f.mu.Lock()
		f.seen = append(f.seen, h)
		f.mu.Unlock()
		req := protocol.NewRequest(h)
		if api, _ := protocol.Lookup(h.Key); h.Version <= api.Max {
			if err := protocol.Decode(req, body, nil); err != nil {
				return
			}
		}
		if resp := f.answer(h, req); resp != nil {
			if _, err := nc.Write(responseFrame(h, resp)); err != nil {
				return
			}
		}
	}
}

func readFrame(r io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > 256<<20 {
		return nil, fmt.Errorf("frame of %d bytes", n)
	}
	frame := make([]byte, n)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func framed(b []byte) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...) }

func responseFrame(h protocol.Header, resp kmsg.Response) []byte {
	return framed(resp.AppendTo(protocol.AppendResponseHeader(nil, h.Key, resp.GetVersion(), h.CorrelationID)))
}

func requestFrame(req kmsg.Request, correlation int32, clientID string) []byte {
	f := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	return f.AppendRequest(nil, req, correlation)
}

// start starts a proxy with one cluster.
func start(t testing.TB, v Cluster, upstream ...string) (*Proxy, *logs) {
	t.Helper()
	return startLogged(t, Config{}, v, upstream...)
}

// startLogged is start with further fields of the Config.
func startLogged(t testing.TB, cfg Config, v Cluster, upstream ...string) (*Proxy, *logs) {
	t.Helper()
	l := new(logs)
	v.Upstream = upstream
	if v.Listen == "" {
		v.Listen = "127.0.0.1:0"
	}
	cfg.Clusters, cfg.Logger = []Cluster{v}, slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
	p, err := Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p, l
}

// logs collects the log of a proxy.
type logs struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logs) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

// await waits for a text, because a client can see an error before the proxy logs it.
func (l *logs) await(t *testing.T, text string) {
	t.Helper()
	testwait.Condition(t, "the log has "+text, func() bool { return strings.Contains(l.String(), text) })
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// client is a client connection to the proxy.
type client struct {
	net.Conn
	t    testing.TB
	next int32
}

func dial(t testing.TB, addr string) *client {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	nc.SetDeadline(time.Now().Add(5 * time.Minute)) // ends a test that would hang
	t.Cleanup(func() { nc.Close() })
	return &client{Conn: nc, t: t}
}

// ask sends a request and waits for the response.
func (c *client) ask(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	resp, err := c.try(req)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

func (c *client) try(req kmsg.Request) (kmsg.Response, error) {
	c.next++
	if _, err := c.Write(requestFrame(req, c.next, "test")); err != nil {
		return nil, err
	}
	return c.answer(req, c.next)
}

// answer reads the response to a request.
func (c *client) answer(req kmsg.Request, correlation int32) (kmsg.Response, error) {
	frame, err := readFrame(c)
	if err != nil {
		return nil, err
	}
	id, body, err := protocol.ResponseBody(req.Key(), req.GetVersion(), frame)
	if err != nil {
		return nil, err
	}
	if id != correlation {
		return nil, fmt.Errorf("response to request %d has correlation id %d", correlation, id)
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	return resp, protocol.DecodeResponse(resp, body, nil)
}

// closed waits until the proxy closes the connection.
func (c *client) closed() error {
	_, err := c.Read(make([]byte, 1))
	if ne := net.Error(nil); err == nil || errors.As(err, &ne) && ne.Timeout() {
		return fmt.Errorf("not closed: %v", err)
	}
	return nil
}

// version sets the version of a message.
func version[M interface{ SetVersion(int16) }](m M, v int16) M {
	m.SetVersion(v)
	return m
}

// coded returns a response in which every error code is the same.
func coded(req kmsg.Request, code protocol.Code) kmsg.Response {
	r := filter.Refusal(req, 0, "")
	filter.Spoil(r, code)
	return r
}
