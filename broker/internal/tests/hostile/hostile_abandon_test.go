package hostile_test

import (
	"encoding/binary"
	"net"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
)

// stacks returns the stacks of all goroutines, and counts equal ones.
func stacks() string {
	var b strings.Builder
	pprof.Lookup("goroutine").WriteTo(&b, 1)
	return b.String()
}

// descriptors returns the open descriptors of this process, nil where the system does not tell.
func descriptors() []string {
	all, _ := os.ReadDir("/proc/self/fd")
	out := make([]string, len(all))
	for i, e := range all {
		out[i], _ = os.Readlink("/proc/self/fd/" + e.Name())
	}
	slices.Sort(out)
	return out
}

// goes resets the connection of a client, as when the client has died. The long poll of a client
// that only closes the connection is answered first, as in Kafka (TestHalfClosed).
func goes(nc net.Conn) {
	nc.(*net.TCPConn).SetLinger(0)
	nc.Close()
}

// TestHostileAbandon makes clients stop in the middle of everything, and then disconnect. Other
// clients are served in the meantime, and afterwards nothing is left of the first ones.
func TestHostileAbandon(t *testing.T) {
	b := testbed.NewTCPBed(t)
	if b.Log == nil {
		t.Skip("the goroutines of a foreign broker cannot be counted")
	}
	w := b.Witness(t)
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Version = 12 // for all topics
	pipeline := func(r kmsg.Request, n int) (all []byte) {
		for i := range n {
			all = append(all, testbed.Sized(testbed.Encode(r, int32(i)))...)
		}
		return all
	}
	poll := testbed.Sized(testbed.Encode(testbed.LongPoll("witness"), 1))
	stops := map[string][]byte{
		"nothing":                         {},
		"half a length":                   {0, 0},
		"a length":                        binary.BigEndian.AppendUint32(nil, 100<<20),
		"half a header":                   testbed.Sized(testbed.Header(3, 9, 1, "client"))[:10],
		"a part of a large frame":         append(binary.BigEndian.AppendUint32(nil, 64<<10), make([]byte, 40<<10)...),
		"a long poll":                     poll,
		"many long polls":                 pipeline(testbed.LongPoll("witness"), 100),
		"a long poll, requests behind it": append(poll, pipeline(testbed.ProduceRequest(9, "nobody", testbed.GoodBatch()), 100)...),
		"requests without reading":        pipeline(metadata, 2000),
	}
	abandon(t, b, w, stops)
}

// TestHostileAbandonFull checks that the end of a client is noticed even when it has the maximum of
// unanswered requests: then the broker does not read its connection, and there are bytes before the
// end.
func TestHostileAbandonFull(t *testing.T) {
	testbed.Long(t)
	broker, log := testbed.StartBroker(t, nil)
	b := &testbed.Bed{Network: "tcp", Addr: broker.Addr(), Log: log}
	var polls []byte
	for i := range int32(150) {
		polls = append(polls, testbed.Sized(testbed.Encode(testbed.LongPoll("witness"), i))...)
	}
	abandon(t, b, b.Witness(t), map[string][]byte{"more long polls than are taken": polls})
}

// abandon makes clients send each of stops and wait. In the meantime w is served. When the clients
// have disconnected, nothing is left of them.
func abandon(t *testing.T, b *testbed.Bed, w *testbed.Witness, stops map[string][]byte) {
	const each = 20
	once := testbed.LongPoll("witness").(*kmsg.FetchRequest)
	once.MaxWaitMillis, once.Topics[0].Partitions[0].PartitionMaxBytes = 0, 1
	if _, err := testbed.Exchange(w.Conn, once, 0); err != nil {
		// the first read opens a descriptor, which the log keeps
		t.Fatal(err)
	}
	goroutines, files := runtime.NumGoroutine(), len(descriptors())
	var open []net.Conn
	for name, bytes := range stops {
		for range each {
			nc := b.Dial(t)
			open = append(open, nc)
			if len(bytes) > 64<<10 {
				// the broker stops reading at some point, and this write blocks then
				nc.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
			}
			if _, err := nc.Write(bytes); err != nil && len(bytes) <= 64<<10 {
				t.Fatalf("%s: %v", name, err)
			}
		}
		w.Check(t)
	}
	for _, nc := range open {
		goes(nc)
	}
	testbed.Await(t, "goroutines are left", stacks, func() bool { return runtime.NumGoroutine() <= goroutines })
	testbed.Await(t, "descriptors are left", func() string { return strings.Join(descriptors(), "\n") }, func() bool { return len(descriptors()) <= files })
}
