package recording

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/testkit/testseed"
)

// file is an in-memory file that may be slow or fail.
type file struct {
	mu   sync.Mutex
	b    bytes.Buffer
	hold chan struct{} // if set, each write waits for a value
	err  error
}

func (f *file) Write(b []byte) (int, error) {
	if f.hold != nil {
		<-f.hold
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return 0, f.err
	}
	return f.b.Write(b)
}

func (f *file) Close() error { return nil }

// stream is a connection that reads from a reader and discards writes.
type stream struct {
	net.Conn
	from io.Reader
}

func (s stream) Read(b []byte) (int, error)  { return s.from.Read(b) }
func (s stream) Write(b []byte) (int, error) { return len(b), nil }
func (s stream) Close() error                { return nil }

func request(key, version int16, id int32, body string) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(8+len(body)))
	b = binary.BigEndian.AppendUint16(b, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(version))
	return append(binary.BigEndian.AppendUint32(b, uint32(id)), body...)
}

func answer(id int32, body string) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(4+len(body)))
	return append(binary.BigEndian.AppendUint32(b, uint32(id)), body...)
}

func start(t *testing.T, f *file, room int) (*Recorder, *bytes.Buffer) {
	t.Helper()
	log := new(bytes.Buffer)
	r, err := Start(f, slog.New(slog.NewTextHandler(log, nil)), room)
	if err != nil {
		t.Fatal(err)
	}
	return r, log
}

func records(t *testing.T, f *file) []*Record {
	t.Helper()
	r, err := NewReader(bytes.NewReader(f.b.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	var all []*Record
	for {
		x, err := r.Next()
		if err == io.EOF {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, x)
	}
}

// Frames are recorded unchanged and in order, however the stream is split. Credentials are not
// recorded.
func TestRecorder(t *testing.T) {
	seed := testseed.Get(t)
	g := rand.New(rand.NewPCG(seed, 1))
	var in, out, want []string
	for i := range int32(300) {
		body := strings.Repeat("x", g.IntN(1+1<<g.IntN(18)))
		in, out = append(in, string(request(3, 1, i, body))), append(out, string(answer(i, body)))
		want = append(want, in[len(in)-1][4:], out[len(out)-1][4:])
		if i%50 == 7 {
			in, out = append(in, string(request(36, 1, 1000+i, "hunter2"))), append(out, string(answer(1000+i, "hunter2")))
			want = append(want, string(request(36, 1, 1000+i, "")[4:]), string(answer(1000+i, "")[4:]))
		}
	}
	f := new(file)
	r, _ := start(t, f, 0)
	nc := r.Tape(stream{from: strings.NewReader(strings.Join(in, "") + "\x00\x00\x00\x99half")}, Record{Broker: 3, Cluster: "c", Remote: "there"})
	b := make([]byte, 100_000)
	for {
		if _, err := nc.Read(b[:1+g.IntN(len(b)-1)]); err != nil {
			break
		}
	}
	for all := strings.Join(out, ""); len(all) > 0; {
		n := min(len(all), 1+g.IntN(100_000))
		nc.Write([]byte(all[:n]))
		all = all[n:]
	}
	nc.Close()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if n := r.used.Load(); n != 0 {
		t.Errorf("%d bytes are still reserved", n)
	}
	all := records(t, f)
	if o := all[0]; o.Kind != Opened || o.Broker != 3 || o.Cluster != "c" || o.Remote != "there" || o.Conn != 1 {
		t.Errorf("%+v", o)
	}
	var got [2][]string
	for _, x := range all[1 : len(all)-1] {
		text := string(x.Frame)
		if x.Part == Secret {
			text = text[:min(len(text), 12-4*int(x.Kind-Request)-4)]
		}
		got[x.Kind-Request] = append(got[x.Kind-Request], text)
	}
	for i, w := range want {
		if got[i%2][i/2] != w {
			t.Fatalf("frame %d of %d: %.40q, want %.40q", i, len(want), got[i%2][i/2], w)
		}
	}
	if all[len(all)-1].Kind != Closed {
		t.Error("the recording continues after the last record")
	}
	if bytes.Contains(f.b.Bytes(), []byte("hunter2")) {
		t.Error("the recording contains a password")
	}
}

// Nothing is recorded on a connection after SaslHandshake v0.
func TestTokens(t *testing.T) {
	for _, token := range []string{"\x00alice\x00hunter2\x00\x00", "\x00al\x00hun"} {
		f := new(file)
		r, _ := start(t, f, 0)
		sent := append(request(17, 0, 1, "PLAIN"), 0, 0, 0, byte(len(token)))
		nc := r.Tape(stream{from: bytes.NewReader(append(sent, token...))}, Record{})
		for {
			if _, err := nc.Read(make([]byte, 9)); err != nil {
				break
			}
		}
		nc.Write(answer(1, "hunter2"))
		nc.Close()
		r.Close()
		if bytes.Contains(f.b.Bytes(), []byte("\x00al")) || bytes.Contains(f.b.Bytes(), []byte("hun")) || len(records(t, f)) != 3 {
			t.Errorf("token %q: %q", token, f.b.Bytes())
		}
	}
}

// A slow file does not delay connections. Frames that exceed the limit are left out, and the
// recording says so.
func TestSlowFile(t *testing.T) {
	f := new(file)
	r, log := start(t, f, 100_000)
	f.hold = make(chan struct{})
	body := strings.Repeat("x", 20_000)
	nc := r.Tape(stream{}, Record{})
	for i := range int32(1000) {
		nc.Write(answer(i, body))
	}
	close(f.hold)
	nc.Close()
	r.Close()
	whole, cut, lost := 0, 0, 0
	for _, x := range records(t, f) {
		switch {
		case x.Kind == Lost:
			lost += int(x.Count)
		case x.Kind == Answer && x.Part == Whole:
			whole++
		case x.Kind == Answer:
			cut++
		}
	}
	if whole == 0 || cut == 0 || lost == 0 || whole+cut+lost < 1000 || !strings.Contains(log.String(), "the recording has gaps") {
		t.Errorf("%d whole, %d cut, %d lost: %s", whole, cut, lost, log)
	}
	if n := r.used.Load(); n != 0 {
		t.Errorf("%d bytes are still reserved", n)
	}
}

// A full disk ends only the recording.
func TestFullDisk(t *testing.T) {
	f := new(file)
	r, log := start(t, f, 0)
	f.mu.Lock()
	f.err = errors.New("no space")
	f.mu.Unlock()
	nc := r.Tape(stream{}, Record{})
	<-r.done
	nc.Write(answer(1, "x"))
	nc.Close()
	if err := r.Close(); err != f.err || !strings.Contains(log.String(), "no space") {
		t.Error(err, log)
	}
}

// A damaged recording is readable up to the damage.
func TestDamaged(t *testing.T) {
	f := new(file)
	w, err := newFileWriter(f, time.Unix(0, 42))
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint32(3) {
		w.writeRecord(&Record{Kind: Request, Conn: i, Size: 5, Frame: []byte("12345")})
	}
	w.buffered.Flush()
	good := f.b.Bytes()
	read := func(b []byte) (n int, err error) {
		r, err := NewReader(bytes.NewReader(b))
		for err == nil {
			if _, err = r.Next(); err == nil {
				n++
			}
		}
		return n, err
	}
	if n, err := read(good); n != 3 || err != io.EOF {
		t.Error(n, err)
	}
	for at := range good {
		if at < 16 {
			continue
		}
		bad := bytes.Clone(good)
		bad[at] ^= 4
		if n, err := read(bad); n != (at-16)/((len(good)-16)/3) || !errors.Is(err, ErrCorrupt) {
			t.Errorf("byte %d: %d records, %v", at, n, err)
		}
		if n, err := read(good[:at]); (at-16)%((len(good)-16)/3) != 0 && !errors.Is(err, ErrCorrupt) {
			t.Errorf("%d bytes: %d records, %v", at, n, err)
		}
	}
	for text, want := range map[string]string{"": "not a recording", strings.Repeat("x", 20): "not a recording", "weirrec\x09" + strings.Repeat("x", 20): "version 9"} {
		if _, err := read([]byte(text)); err == nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzReader(f *testing.F) {
	b := new(file)
	w, _ := newFileWriter(b, time.Now())
	w.writeRecord(&Record{Kind: Opened, Cluster: "c"})
	w.buffered.Flush()
	f.Add(b.b.Bytes()[24:])
	f.Fuzz(func(_ *testing.T, b []byte) { decodeRecord(b) })
}
