package hostile_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testenv"
	"weir/protocol/record"
)

// hostileChild turns the test binary into a broker: TestHostileChild serves until its standard
// input ends.
const hostileChild = "WEIR_HOSTILE_CHILD"

// TestHostileChild is the broker of TestHostileMemory. It has a process of its own, so that only
// its memory is measured.
func TestHostileChild(t *testing.T) {
	if os.Getenv(hostileChild) == "" {
		t.Skip("it is the child of TestHostileMemory")
	}
	b, _ := testbed.StartBroker(t, nil, "group.initial.rebalance.delay.ms=0")
	fmt.Printf("\nserving %s\n", b.Addr())
	io.Copy(io.Discard, os.Stdin)
}

// child is a broker in another process.
type child struct {
	testbed.Bed
	pid int
}

// newChild starts a broker in another process until the test ends.
func newChild(t *testing.T) *child {
	t.Helper()
	if _, err := os.Stat("/proc/self/status"); err != nil {
		t.Skip("this system does not tell what memory a process has")
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestHostileChild$")
	cmd.Env = append(os.Environ(), hostileChild+"=1", "GORACE=halt_on_error=1")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	scan := bufio.NewScanner(out)
	addr, said := "", ""
	for addr == "" && scan.Scan() {
		said += scan.Text() + "\n"
		addr, _ = strings.CutPrefix(scan.Text(), "serving ")
		if addr == scan.Text() {
			addr = ""
		}
	}
	rest := make(chan string, 1)
	go func() {
		all, _ := io.ReadAll(out)
		rest <- string(all)
	}()
	t.Cleanup(func() {
		in.Close()
		text := <-rest
		if err := cmd.Wait(); err != nil {
			t.Errorf("the broker's process: %v\n%s%s", err, said, text)
		}
	})
	if addr == "" {
		t.Fatalf("the broker did not start:\n%s", said)
	}
	return &child{testbed.Bed{Network: "tcp", Addr: addr}, cmd.Process.Pid}
}

// rss returns the resident memory of the child in bytes, now and at its peak.
func (c *child) rss(t *testing.T) (now, peak int64) {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.pid))
	if err != nil {
		t.Fatal(err)
	}
	read := func(name string) int64 {
		_, after, _ := strings.Cut(string(text), name+":")
		kib, err := strconv.ParseInt(strings.Fields(after)[0], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return kib << 10
	}
	return read("VmRSS"), read("VmHWM")
}

const hostiles = 10_000

// crowd opens n connections that each send bytes and stay open. Closing them leaves no ports in
// TIME_WAIT.
func (c *child) crowd(t *testing.T, n int, bytes []byte) []*net.TCPConn {
	t.Helper()
	conns := make([]*net.TCPConn, n)
	var wg sync.WaitGroup
	for part := range 8 {
		wg.Go(func() {
			for i := part; i < n; i += 8 {
				nc, err := net.Dial(c.Network, c.Addr)
				if err != nil {
					t.Error(err)
					return
				}
				conns[i] = nc.(*net.TCPConn)
				conns[i].SetLinger(0)
				if _, err := nc.Write(bytes); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return conns
}

// TestHostileMemory checks that ten thousand clients, which send what costs them nothing but could
// cost the broker much, cost 150 MB at most together.
func TestHostileMemory(t *testing.T) {
	testbed.Long(t)
	if testenv.RaceEnabled {
		t.Skip("the race detector multiplies memory")
	}
	enoughFiles(t)
	length := func(n uint32, rest ...byte) []byte { return append(binary.BigEndian.AppendUint32(nil, n), rest...) }
	// the largest frame that is not counted
	good := testbed.Sized(testbed.Header(18, 0, 1, strings.Repeat("x", 15<<10)))
	small := testbed.Sized(testbed.Header(18, 0, 1, strings.Repeat("x", 4000)))
	poll := testbed.Sized(testbed.Encode(testbed.LongPoll("witness"), 1))
	const bound = 150_000_000
	for _, c := range []struct {
		name  string
		bytes []byte
	}{
		{"nothing", nil},
		{"100 MiB promised, seven bytes sent", length(100<<20, 0, 0, 0, 9, 0, 0, 0)},
		{"1 MiB promised, one byte sent", length(1<<20, 0)},
		{"20 KiB promised, one byte sent", length(20<<10, 0)},
		{"16 KiB promised, one byte sent", length(16<<10-4, 0)},
		{"half a header", testbed.Sized(testbed.Header(3, 9, 1, "client"))[:11]},
		{"half a length", []byte{0, 0}},
		{"32 KiB promised, 5,000 bytes sent", length(32<<10, make([]byte, 5000)...)},
		{"16 KiB promised, 5,000 bytes sent", length(16<<10-4, make([]byte, 5000)...)},
		{"one good request, then 100 MiB promised", append(testbed.Sized(append(testbed.Header(18, 0, 1, "x"), 0)), length(100<<20, 0, 0)...)},
		{"15 KiB of a good request, then a byte of the next", append(good, 0)},
		{"15 KiB of a good request, then as much promised", append(good, good[:5]...)},
		{"4,000 bytes of a good request, then as much promised", append(small, small[:5]...)},
		{"a long poll", poll},
		{"three long polls", bytes.Repeat(poll, 3)},
		{"130 long polls", bytes.Repeat(poll, 130)},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newChild(t)
			w := b.Witness(t)
			before, _ := b.rss(t)
			conns := b.crowd(t, hostiles, c.bytes)
			// Connections are accepted in order. So the broker has them all when it serves a later one.
			b.Create(t, "witness")
			for range 20 { // each wakes all long polls
				w.Check(t)
			}
			_, peak := b.rss(t)
			t.Logf("%d clients cost %d MB, %.1f KiB each", hostiles, (peak-before)/1e6, float64(peak-before)/1024/hostiles)
			if peak-before > bound {
				t.Errorf("they cost %d MB, allowed are %d MB", (peak-before)/1e6, int64(bound)/1e6)
			}
			for _, nc := range conns {
				nc.Close()
			}
			w.Check(t)
		})
	}
}

// TestHostileAmplification sends requests that grow when they are decoded.
func TestHostileAmplification(t *testing.T) {
	testbed.Long(t)
	if testenv.RaceEnabled {
		t.Skip("the race detector multiplies memory")
	}
	zeros := bytes.Repeat([]byte{0}, 32<<20)
	array := func(head []byte, elements int, rest []byte) []byte {
		return testbed.Sized(append(binary.BigEndian.AppendUint32(head, uint32(elements)), rest...))
	}
	many := func(n int, element func(b []byte, i int) []byte) (b []byte) {
		for i := range n {
			b = element(b, i)
		}
		return b
	}
	produce := append(testbed.Header(0, 3, 1, ""), 0xff, 0xff, 0, 1, 0, 0, 0, 1)
	fetch := append(testbed.Header(1, 4, 1, ""), 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 1, 0, 0)
	produce, fetch = produce[:len(produce):len(produce)], fetch[:len(fetch):len(fetch)]
	bomb := func(codec record.Codec) []byte {
		b := record.Builder{Codec: codec}
		b.Add(1, nil, bytes.Repeat([]byte{0}, 900<<20))
		return b.Bytes()
	}
	for _, c := range []struct {
		name  string
		bytes func() []byte
		bound int64
	}{
		// These decode to more than a request may. They cost their frame, and the connection is
		// closed.
		{"16 million topics without a name", func() []byte { return array(testbed.Header(3, 1, 1, ""), 16<<20, zeros) }, 150e6},
		{"2^31-1 topics", func() []byte { return array(testbed.Header(3, 1, 1, ""), 1<<31-1, zeros) }, 150e6},
		{"2 million topics to create", func() []byte { return array(testbed.Header(19, 2, 1, ""), 2<<20, zeros) }, 150e6},
		{"produce to millions of topics", func() []byte { return array(produce, 4<<20, zeros) }, 150e6},
		{"fetch millions of topics", func() []byte { return array(fetch, 5<<20, zeros) }, 150e6},
		// This is just within the limit. It costs the request, the work of its handler and the
		// response.
		{"240,000 topics", func() []byte {
			topics := many(240e3, func(b []byte, i int) []byte { return fmt.Appendf(b, "\x00\x05%05x", i) })
			// without creating the topics
			return array(testbed.Header(3, 4, 1, ""), 240e3, append(topics, 0))
		}, 150e6},
		{"130,000 topics to create", func() []byte { return array(testbed.Header(19, 2, 1, ""), 130e3, zeros[:130e3*16+5]) }, 150e6},
		{"produce to 155,000 topics", func() []byte {
			return array(produce, 155e3, many(155e3, func(b []byte, i int) []byte { return append(b, 0, 1, 'x', 0, 0, 0, 0) }))
		}, 150e6},
		{"produce to a partition 300,000 times", func() []byte {
			topic := append(produce, 0, 0, 0, 1, 0, 7)
			return array(append(topic, "witness"...), 300e3, zeros[:300e3*8])
		}, 150e6},
		{"fetch a partition 180,000 times", func() []byte {
			topic := append(fetch, 0, 0, 0, 1, 0, 7)
			return array(append(topic, "witness"...), 180e3, zeros[:180e3*16])
		}, 150e6},
		{"a zstd batch of 900 MiB", func() []byte { return testbed.Sized(testbed.Encode(testbed.ProduceRequest(9, "witness", bomb(4)), 1)) }, 300e6},
		{"a gzip batch of 900 MiB", func() []byte { return testbed.Sized(testbed.Encode(testbed.ProduceRequest(9, "witness", bomb(1)), 1)) }, 300e6},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newChild(t)
			w := b.Witness(t)
			before, _ := b.rss(t)
			answer := b.Send(t, c.bytes())
			_, peak := b.rss(t)
			t.Logf("it costs %d MB and is answered with %d bytes", (peak-before)/1e6, len(answer))
			if peak-before > c.bound {
				t.Errorf("it costs %d MB, allowed are %d MB", (peak-before)/1e6, c.bound/1e6)
			}
			w.Next = -1 // a batch that decompresses to many bytes may be valid
			w.Check(t)
		})
	}
}

// TestHostileSlowReaders makes clients fetch a megabyte each, several times, and read nothing.
// Large batches that wait for them stay in the log. Small ones are copied, but not for all clients.
func TestHostileSlowReaders(t *testing.T) {
	testbed.Long(t)
	if testenv.RaceEnabled {
		t.Skip("the race detector multiplies memory")
	}
	t.Run("large batches", func(t *testing.T) { slowReaders(t, 8, 500_000) })
	t.Run("small batches", func(t *testing.T) { slowReaders(t, 4000, 1000) })
}

func slowReaders(t *testing.T, batches, size int) {
	b := newChild(t)
	w := b.Witness(t)
	var builder record.Builder
	builder.Add(time.Now().UnixMilli(), nil, bytes.Repeat([]byte("x"), size))
	for range batches {
		_ = w.Conn.SetDeadline(time.Now().Add(testbed.Patience))
		if _, err := testbed.Exchange(w.Conn, testbed.ProduceRequest(9, "witness", builder.Bytes()), w.Correlation+1); err != nil {
			t.Fatal(err)
		}
	}
	w.Next += int64(batches)
	fetch := testbed.LongPoll("witness").(*kmsg.FetchRequest)
	fetch.MinBytes = 1
	var all []byte
	for i := range int32(8) {
		fetch.MaxBytes = 1 << 20
		all = append(all, testbed.Sized(testbed.Encode(fetch, i))...)
	}
	before, _ := b.rss(t)
	const slow = 1000
	conns := b.crowd(t, slow, all)
	for range 20 {
		w.Check(t)
	}
	_, peak := b.rss(t)
	t.Logf("%d clients cost %d MB, %.1f KiB each", slow, (peak-before)/1e6, float64(peak-before)/1024/slow)
	if peak-before > 150_000_000 {
		t.Errorf("they cost %d MB, allowed are 150 MB", (peak-before)/1e6)
	}
	for _, nc := range conns {
		nc.Close()
	}
	w.Check(t)
}
