package web

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/sys/budget"
	"weir/internal/testkit/testwait"
)

// TestProbesBehindOpenPages asks for a probe while requests for pages use all connections.
func TestProbesBehindOpenPages(t *testing.T) {
	running, end := make(chan struct{}), make(chan struct{})
	s, err := Start(Config{Addresses: []string{"127.0.0.1:0"}, MaxConnections: 2, Log: slog.New(slog.DiscardHandler)},
		[]Page{
			{Pattern: "/", Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				running <- struct{}{}
				<-end
			})},
			{Pattern: "/healthz", Always: true, Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})},
		})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	url := s.URLs()[0]
	pages := make(chan int, 2)
	for range 2 {
		go func() {
			resp, err := http.Get(url)
			if err != nil {
				pages <- 0
				return
			}
			resp.Body.Close()
			pages <- resp.StatusCode
		}()
		<-running
	}
	if code, _ := get(t, url+"/healthz", "", ""); code != http.StatusOK {
		t.Errorf("the probe has status %d", code)
	}
	if code, _ := get(t, url, "", ""); code != http.StatusServiceUnavailable {
		t.Errorf("one page too many has status %d", code)
	}
	close(end)
	if a, b := <-pages, <-pages; a != http.StatusOK || b != http.StatusOK {
		t.Errorf("the pages have status %d and %d", a, b)
	}
}

// TestQuietConnectionsMakeRoom opens a connection while others only wait for their next request.
func TestQuietConnectionsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newConnections(2, budget.New(budget.Limits{}))
		open := func() (client, server net.Conn, known *connection) {
			client, server = net.Pipe()
			t.Cleanup(func() { client.Close() })
			return client, server, all.add(context.Background(), server).Value(connectionKey{}).(*connection)
		}
		busyClient, busy, _ := open()
		quietClient, _, _ := open()
		all.follow(busy, http.StateActive)
		if _, _, early := open(); !early.isFull() {
			t.Error("a connection is closed before it can send a request")
		}
		time.Sleep(quietTime)
		if _, _, next := open(); next.isFull() {
			t.Error("quiet connections leave no room")
		}
		quietClient.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := quietClient.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the quiet connection stays open: %v", err)
		}
		busyClient.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := busyClient.Read(make([]byte, 1)); err == io.EOF {
			t.Error("a connection with a request is closed")
		}
	})
}

// Probes work although Kafka's clients have all descriptors, and idle connections the extra ones.
func TestProbesWithoutBudget(t *testing.T) {
	b := budget.New(budget.Limits{Memory: 128 << 20, Source: "test", Files: 256})
	kafka := b.ClientSockets.Empty()
	for kafka.TryResize(kafka.Held() + 1) {
	}
	for ok := true; ok; {
		_, ok = b.ClientSockets.TryReserve(1)
	}
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	s, err := Start(Config{Addresses: []string{"127.0.0.1:0"}, Budget: b, Log: slog.New(slog.DiscardHandler)},
		[]Page{{Pattern: "/", Handler: empty}, {Pattern: "/healthz", Handler: empty, Always: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	expect := func(path string, status int) {
		t.Helper()
		own := &http.Transport{} // leaves an idle connection
		t.Cleanup(own.CloseIdleConnections)
		resp, err := (&http.Client{Transport: own, Timeout: idleTimeout / 2}).Get(s.URLs()[0] + path)
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode != status {
			t.Fatalf("%s has status %d, want %d", path, resp.StatusCode, status)
		}
	}
	for range 10 {
		expect("/healthz", http.StatusOK)
	}
	expect("/", http.StatusServiceUnavailable)
	kafka.Release()
	before := b.ClientSockets.Used()
	expect("/", http.StatusOK)
	if b.ClientSockets.Used() == before || b.Connections.Used() == 0 {
		t.Error("a connection is not counted")
	}
	s.Close()
	testwait.Condition(t, "all leases are returned", func() bool {
		return b.ClientSockets.Used() == before && b.Connections.Used() == 0
	})
}
