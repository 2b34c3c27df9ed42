package httpmemory

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// oneConn is a listener with a single connection.
type oneConn struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *oneConn) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *oneConn) Close() error {
	close(l.closed)
	return nil
}

func (l *oneConn) Addr() net.Addr { return &net.TCPAddr{} }

// TestStalledBody sends the rest of a body after the server has given up. The server must not take
// it for the next request.
func TestStalledBody(t *testing.T) {
	for name, read := range map[string]func(http.ResponseWriter, *http.Request){
		"body": func(w http.ResponseWriter, r *http.Request) {
			if _, err := ReadBody(w, r, 8*mib, 1); err != nil {
				http.Error(w, "stalled", http.StatusBadRequest)
			}
		},
		"stream": func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).EnableFullDuplex()
			s := NewStream(w, r, 1)
			defer s.Close()
			_, _ = io.Copy(io.Discard, s)
			fmt.Fprint(w, "stalled")
			_ = http.NewResponseController(w).Flush()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, conn := net.Pipe()
				l := &oneConn{make(chan net.Conn, 1), make(chan struct{})}
				l.conns <- conn
				requests := 0
				server := &http.Server{Handler: New(0).Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					requests++
					read(w, r)
				}))}
				go server.Serve(l)
				defer server.Close()

				var sender sync.WaitGroup
				defer sender.Wait()
				defer client.Close()
				sender.Go(func() {
					fmt.Fprintf(client, "POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n", 2*mib)
					_, _ = io.WriteString(client, strings.Repeat("x", mib))
					time.Sleep(stallTime + time.Second)
					_, _ = io.WriteString(client, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
				})
				_ = client.SetReadDeadline(time.Now().Add(time.Hour))
				answer, err := io.ReadAll(client)
				if err != nil || !strings.Contains(string(answer), "stalled") {
					t.Errorf("the connection stays open: %v, %q", err, answer)
				}
				if requests != 1 || strings.Count(string(answer), "HTTP/1.1 ") != 1 {
					t.Errorf("%d requests are answered: %q", requests, answer)
				}
			})
		})
	}
}
