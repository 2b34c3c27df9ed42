package server

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"weir/protocol/record"
)

// A sender that finds its socket full first sends what the kernel holds back. Otherwise nothing would
// drain the socket until a timer of the kernel expires.
func TestFullSocketHoldsNothingBack(t *testing.T) {
	_, nc := connectPair(t)
	smallContainer.LimitSocket(nc, 500)
	var result error
	corked := -1
	err := descriptorOf(nc.(*net.TCPConn)).Control(func(fd uintptr) {
		// The option stands for MSG_MORE, whose effect cannot be read.
		if result = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1); result != nil {
			return
		}
		s := &vecSend{bufs: [][]byte{make([]byte, 32<<20)}, flags: unix.MSG_MORE, progress: new(progress), cork: new(cork)}
		if s.writeAll(fd) {
			t.Errorf("the socket did not become full: %v", s.err)
		}
		corked, result = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK)
	})
	if err != nil || result != nil || corked != 0 {
		t.Errorf("TCP_CORK is %d; errors: %v, %v", corked, err, result)
	}
}

// entries is a record.Source whose file has a byte before each run of entrySize bytes.
type entries struct {
	record.Source
	file *os.File
}

const entrySize = 10_000

func (e entries) Open() (int, error) { return int(e.file.Fd()), nil }
func (e entries) Close() error       { return nil }

func (e entries) Locate(at int64) (int64, int, error) { return at + at/entrySize + 1, entrySize, nil }

// The socket is corked between the entries of a response, but not after its end.
func TestEntriesAreCorked(t *testing.T) {
	entry := bytes.Repeat([]byte("x"), entrySize)
	path := filepath.Join(t.TempDir(), "segment")
	if err := os.WriteFile(path, bytes.Repeat(append([]byte{0}, entry...), 2), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	client, nc := connectPair(t)
	s := sender{conn: nc, raw: descriptorOf(nc)}
	checkCork := func(sendErr error, want int) {
		t.Helper()
		got := -1
		err := s.raw.Control(func(fd uintptr) { got, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK) })
		if sendErr != nil || err != nil || got != want {
			t.Fatalf("TCP_CORK is %d, want %d; errors: %v, %v", got, want, sendErr, err)
		}
	}
	for _, c := range []struct{ entries, cork int }{{2, 1}, {1, 0}} {
		piece := record.Piece{Source: entries{file: file}, N: c.entries * entrySize}
		checkCork(s.Data(&record.Data{Pieces: []record.Piece{piece}}), c.cork)
		checkCork(s.flush(false), 0)
		got := make([]byte, piece.N)
		if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, bytes.Repeat(entry, c.entries)) {
			t.Fatalf("the client has received other bytes: %v", err)
		}
	}
}
