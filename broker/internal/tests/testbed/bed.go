package testbed

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/config"
	"weir/internal/sys/direntry/direntrytest"
	"weir/internal/sys/syserr"
	"weir/protocol"
	"weir/protocol/record"
)

// Patience bounds every wait of these tests. A healthy broker needs far less. On a busy machine, a
// goroutine can stand still for seconds at any place.
const Patience = 3 * time.Minute

// foreignBroker names a broker, host:port, that the tests of frames and batches use instead of
// their own. With Kafka it proves that they expect the right answers.
const foreignBroker = "WEIR_HOSTILE_BROKER"

// Long leaves a test that tries every case, writes a lot or waits for long to make test-long.
func Long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("make test-long runs this test")
	}
}

// Bed is a broker for hostile clients.
type Bed struct {
	Network, Addr string
	Log           *Lines // nil for a foreign broker
}

// Lines keeps the log of a broker.
type Lines struct {
	mu    sync.Mutex
	text  strings.Builder
	warns []string // the lines with level warn or above
}

func (l *Lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if line := string(b); strings.Contains(line, "level=WARN") || strings.Contains(line, "level=ERROR") {
		l.warns = append(l.warns, line)
	}
	return l.text.Write(b)
}

// String returns the log.
func (l *Lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Take returns the log, and empties it.
func (l *Lines) Take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.text.Reset()
	return l.text.String()
}

// Troubles returns the lines with level warn or above, from the n-th on.
func (l *Lines) Troubles(n int) []string {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.warns[min(n, len(l.warns)):])
}

// Troubled returns the number of these lines.
func (l *Lines) Troubled() int {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.warns)
}

// Panics returns the whole log if it mentions a panic.
func (l *Lines) Panics() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if text := l.text.String(); strings.Contains(text, "panic") {
		return text
	}
	l.text.Reset()
	return ""
}

// StartBroker runs a broker on listen with a new data directory. Settings are key=value.
func StartBroker(t testing.TB, listen func(network, address string) (net.Listener, error), settings ...string) (*broker.Broker, *Lines) {
	t.Helper()
	dir := t.TempDir()
	sets := append([]string{"log.dirs=" + dir, "listeners=PLAINTEXT://127.0.0.1:0"}, settings...)
	source, err := config.FromSets(sets)
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	log := &Lines{}
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	b, err := broker.Start(ctx, broker.Config{
		Settings: static, Listen: listen,
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		direntrytest.Check(t, dir)
		if text := log.Panics(); text != "" {
			t.Errorf("the broker panicked:\n%s", text)
		}
	})
	return b, log
}

// NewTCPBed returns a broker on a TCP port, or the foreign one.
func NewTCPBed(t testing.TB) *Bed {
	if addr := os.Getenv(foreignBroker); addr != "" {
		return &Bed{Network: "tcp", Addr: addr}
	}
	b, log := StartBroker(t, nil)
	return &Bed{"tcp", b.Addr(), log}
}

// NewUnixBed returns a broker on a socket in the file system. Such a socket has descriptors like
// TCP, but tens of thousands of connections leave no ports in TIME_WAIT.
func NewUnixBed(t testing.TB) *Bed {
	dir, err := os.MkdirTemp("", "weir") // the path of t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	name := filepath.Join(dir, "s")
	listen := func(string, string) (net.Listener, error) { return net.Listen("unix", name) }
	_, log := StartBroker(t, listen, "listeners=PLAINTEXT://127.0.0.1:9092")
	return &Bed{"unix", name, log}
}

// HalfCloser is a connection that can be closed for sending only.
type HalfCloser interface {
	net.Conn
	CloseWrite() error
}

// Dial opens a connection that times out after Patience.
func (b *Bed) Dial(t testing.TB) HalfCloser {
	t.Helper()
	nc, err := net.Dial(b.Network, b.Addr)
	if err != nil {
		t.Fatal(err)
	}
	_ = nc.SetDeadline(time.Now().Add(Patience))
	return nc.(HalfCloser)
}

// Known returns the connection of a client that has sent a valid request before: all its faults are
// logged.
func (b *Bed) Known(t testing.TB) HalfCloser {
	t.Helper()
	nc := b.Dial(t)
	if _, err := Exchange(nc, kmsg.NewPtrApiVersionsRequest(), 1); err != nil {
		t.Fatal(err)
	}
	return nc
}

// Send sends b on a new connection and nothing more. It returns everything that the broker sends
// until it closes the connection.
func (b *Bed) Send(t testing.TB, bytes []byte) []byte {
	t.Helper()
	return b.Last(t, b.Dial(t), bytes)
}

// Last is Send on an existing connection.
func (b *Bed) Last(t testing.TB, nc HalfCloser, bytes []byte) []byte {
	t.Helper()
	defer nc.Close()
	if _, err := nc.Write(bytes); err == nil {
		nc.CloseWrite()
	}
	got, err := io.ReadAll(nc)
	if err != nil && !syserr.IsReset(err) {
		t.Fatalf("the broker neither answered nor closed: %v", err)
	}
	return got
}

// Sized puts the length before a frame.
func Sized(frame []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
}

// Header makes a request header.
func Header(key, version int16, correlation int32, client string) []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(version))
	b = binary.BigEndian.AppendUint32(b, uint32(correlation))
	b = binary.BigEndian.AppendUint16(b, uint16(len(client)))
	b = append(b, client...)
	if protocol.Flexible(key, version) {
		b = append(b, 0)
	}
	return b
}

// Encode returns the frame of a request, without its length.
func Encode(r kmsg.Request, correlation int32) []byte {
	frame, err := protocol.Append(Header(r.Key(), r.GetVersion(), correlation, "hostile"), r)
	if err != nil {
		panic(err) // the test has a field that is too long
	}
	return frame
}

// Exchange sends a request and reads the response.
func Exchange(nc net.Conn, r kmsg.Request, correlation int32) (kmsg.Response, error) {
	if _, err := nc.Write(Sized(Encode(r, correlation))); err != nil {
		return nil, err
	}
	frame, err := ReadFrame(nc)
	if err != nil {
		return nil, err
	}
	return Decode(r, frame, correlation)
}

// ReadFrame reads one frame.
func ReadFrame(r io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := int32(binary.BigEndian.Uint32(size[:]))
	if n < 4 || n > 64<<20 {
		return nil, fmt.Errorf("an answer of %d bytes", n)
	}
	frame := make([]byte, n)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

// Decode reads the response to r.
func Decode(r kmsg.Request, frame []byte, correlation int32) (kmsg.Response, error) {
	if got := int32(binary.BigEndian.Uint32(frame)); got != correlation {
		return nil, fmt.Errorf("the answer is to request %d, want %d", got, correlation)
	}
	frame = frame[4:]
	if r.IsFlexible() && r.Key() != int16(kmsg.ApiVersions) {
		if len(frame) == 0 || frame[0] != 0 {
			return nil, errors.New("the answer's header has no empty tag block")
		}
		frame = frame[1:]
	}
	resp := r.ResponseKind()
	return resp, resp.ReadFrom(frame)
}

// Create creates a topic with one partition and waits until it takes records.
func (b *Bed) Create(t testing.TB, name string) {
	t.Helper()
	nc := b.Dial(t)
	defer nc.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis = 5, int32(Patience.Milliseconds())
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	req.Topics = append(req.Topics, topic)
	resp, err := Exchange(nc, req, 1)
	if err != nil {
		t.Fatal(err)
	}
	if code := protocol.Code(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); code != protocol.None && code != protocol.TopicAlreadyExists {
		t.Fatalf("create %s: %v", name, code)
	}
	for until := time.Now().Add(Patience); ; {
		meta := kmsg.NewPtrMetadataRequest()
		meta.Version = 9
		want := kmsg.NewMetadataRequestTopic()
		want.Topic = &name
		meta.Topics = append(meta.Topics, want)
		resp, err := Exchange(nc, meta, 2)
		if err != nil {
			t.Fatal(err)
		}
		got := resp.(*kmsg.MetadataResponse).Topics[0]
		if got.ErrorCode == 0 && len(got.Partitions) == 1 && got.Partitions[0].ErrorCode == 0 {
			return
		}
		if time.Now().After(until) {
			t.Fatalf("topic %s is not ready: %v", name, protocol.Code(got.ErrorCode))
		}
	}
}

// Witness is the connection of another client, which must notice nothing.
type Witness struct {
	Conn        net.Conn
	Correlation int32
	Next        int64 // the offset of the next record, -1 before the first
}

func (b *Bed) Witness(t testing.TB) *Witness {
	t.Helper()
	b.Create(t, "witness")
	w := &Witness{Conn: b.Dial(t), Next: -1}
	t.Cleanup(func() { w.Conn.Close() })
	w.Check(t)
	return w
}

// Check produces a record on the old connection of the witness. It must be acknowledged with the
// next offset.
func (w *Witness) Check(t testing.TB) {
	t.Helper()
	_ = w.Conn.SetDeadline(time.Now().Add(Patience))
	w.Correlation++
	resp, err := Exchange(w.Conn, ProduceRequest(9, "witness", GoodBatch()), w.Correlation)
	if err != nil {
		t.Fatalf("the witness: %v", err)
	}
	p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	if code := protocol.Code(p.ErrorCode); code != protocol.None {
		t.Fatalf("the witness: %v", code)
	}
	if w.Next >= 0 && p.BaseOffset != w.Next {
		t.Fatalf("the witness's record got offset %d, want %d", p.BaseOffset, w.Next)
	}
	w.Next = p.BaseOffset + 3 // GoodBatch has three
}

// ProduceRequest makes a Produce with acks=all.
func ProduceRequest(version int16, topic string, records []byte) *kmsg.ProduceRequest {
	r := kmsg.NewPtrProduceRequest()
	r.Version, r.Acks, r.TimeoutMillis = version, -1, 30_000
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Records = records
	rt.Partitions = append(rt.Partitions, rp)
	r.Topics = append(r.Topics, rt)
	return r
}

// GoodBatch returns a valid batch of three records.
func GoodBatch() record.Batch {
	var b record.Builder
	now := time.Now().UnixMilli()
	for i := range 3 {
		b.Add(now, []byte("key"), fmt.Appendf(nil, "value %d", i))
	}
	return b.Bytes()
}
