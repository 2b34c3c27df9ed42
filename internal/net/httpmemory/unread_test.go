package httpmemory

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestRefusedBodies sends whole bodies before it reads the answer, as most clients do. The server
// refuses them before it has read everything.
func TestRefusedBodies(t *testing.T) {
	const size = 12 * mib // more than the buffers of both sockets have room for
	refuse := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "refused", http.StatusNotFound) }
	for name, handler := range map[string]http.HandlerFunc{
		"short answer": refuse,
		"long answer": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "refused"+strings.Repeat(".", 10_000))
		},
		"no answer": func(http.ResponseWriter, *http.Request) {},
		"too long": func(w http.ResponseWriter, r *http.Request) {
			if _, err := ReadBody(w, r, mib, 1); err == nil {
				t.Error("a body that is too long is accepted")
			}
			refuse(w, r)
		},
		"needs too much memory": func(w http.ResponseWriter, r *http.Request) {
			if _, err := ReadBody(w, r, size, 20); !IsRefusal(err) {
				t.Errorf("there is memory for 20 times the size: %v", err)
			}
			refuse(w, r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(New(0).Serve(handler))
			defer server.Close()
			conn, err := net.Dial("tcp", server.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(time.Minute))
			in := bufio.NewReader(conn)
			for range 2 { // the connection can be used again
				fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", size)
				if _, err := io.WriteString(conn, strings.Repeat("x", size)); err != nil {
					t.Fatalf("the server does not read the body: %v", err)
				}
				resp, err := http.ReadResponse(in, nil)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := io.Copy(io.Discard, resp.Body); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// TestUnwantedBody does not let a client send a body that the handler does not read.
func TestUnwantedBody(t *testing.T) {
	server := httptest.NewServer(New(0).Serve(http.NotFoundHandler()))
	defer server.Close()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprint(conn, "POST / HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 1000000\r\n\r\n")
	answer, err := io.ReadAll(conn)
	if err != nil || !strings.HasPrefix(string(answer), "HTTP/1.1 404 ") {
		t.Errorf("the answer is %.100s, %v", answer, err)
	}
}
