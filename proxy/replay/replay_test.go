package replay

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/record"
	"weir/protocol/response"
	"weir/proxy/recording"
)

// fake is a cluster with one broker that accepts only its own ids.
type fake struct {
	l        net.Listener
	node     int32
	topic    [16]byte
	producer int64
	member   string
	session  int32
	records  []byte       // produced records
	refuse   bool         // answer Produce with an error
	late     atomic.Int32 // how many requests for new topics and coordinators still fail
	wg       sync.WaitGroup
}

func newFake(t *testing.T, n byte) *fake {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return &fake{l: l, node: int32(n), topic: [16]byte{n}, producer: int64(n) * 1000, member: fmt.Sprint("member-", n), session: int32(n) * 77}
}

// run accepts connections, wrapped by wrap, until the test ends.
func (f *fake) run(t *testing.T, wrap func(net.Conn) net.Conn) {
	f.wg.Add(1)
	go func() {
		defer f.wg.Done()
		for {
			nc, err := f.l.Accept()
			if err != nil {
				return
			}
			nc = wrap(nc)
			f.wg.Add(1)
			go func() {
				defer f.wg.Done()
				defer nc.Close()
				for {
					frame, err := response.ReadFrame(nc, nil, response.MaxSize)
					if err != nil {
						return
					}
					h, body, err := protocol.ParseHeader(frame)
					if err != nil {
						return
					}
					req := protocol.NewRequest(h)
					if protocol.Decode(req, body, nil) != nil {
						return
					}
					resp := f.answer(req)
					b := resp.AppendTo(protocol.AppendResponseHeader(make([]byte, 4), h.Key, h.Version, h.CorrelationID))
					binary.BigEndian.PutUint32(b, uint32(len(b)-4))
					if _, err := nc.Write(b); err != nil {
						return
					}
				}
			}()
		}
	}()
	t.Cleanup(func() { f.l.Close() })
}

func (f *fake) answer(req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	wrong := func(is bool, code protocol.Code) int16 {
		if is {
			return int16(code)
		}
		return 0
	}
	switch q := req.(type) {
	case *kmsg.CreateTopicsRequest:
		resp.(*kmsg.CreateTopicsResponse).Topics = []kmsg.CreateTopicsResponseTopic{{Topic: "t"}}
	case *kmsg.FindCoordinatorRequest:
		resp.(*kmsg.FindCoordinatorResponse).ErrorCode = wrong(f.late.Add(-1) >= 0, protocol.CoordinatorNotAvailable)
	case *kmsg.MetadataRequest:
		r := resp.(*kmsg.MetadataResponse)
		if f.late.Add(-1) >= 0 {
			r.Topics = []kmsg.MetadataResponseTopic{{Topic: kmsg.StringPtr("t"), ErrorCode: int16(protocol.UnknownTopicOrPartition)}}
			return r
		}
		a := f.l.Addr().(*net.TCPAddr)
		r.ControllerID = f.node
		r.Brokers = []kmsg.MetadataResponseBroker{{NodeID: f.node, Host: a.IP.String(), Port: int32(a.Port)}}
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Leader, p.Replicas, p.ISR = f.node, []int32{f.node}, []int32{f.node}
		r.Topics = []kmsg.MetadataResponseTopic{{Topic: kmsg.StringPtr("t"), TopicID: f.topic, Partitions: []kmsg.MetadataResponseTopicPartition{p}}}
	case *kmsg.InitProducerIDRequest:
		resp.(*kmsg.InitProducerIDResponse).ProducerID = f.producer
	case *kmsg.JoinGroupRequest:
		r := resp.(*kmsg.JoinGroupResponse)
		r.MemberID, r.Generation, r.LeaderID = f.member, f.node+10, f.member
		r.Members = []kmsg.JoinGroupResponseMember{{MemberID: f.member}}
	case *kmsg.HeartbeatRequest:
		resp.(*kmsg.HeartbeatResponse).ErrorCode = wrong(q.MemberID != f.member, protocol.UnknownMemberID) + wrong(q.Generation != f.node+10, protocol.IllegalGeneration)
	case *kmsg.ProduceRequest:
		b, _, err := record.Next(q.Topics[0].Partitions[0].Records)
		p := kmsg.NewProduceResponseTopicPartition()
		p.ErrorCode = wrong(q.Topics[0].TopicID != f.topic, protocol.UnknownTopicID) + wrong(err != nil || !b.CheckCRC(), protocol.CorruptMessage) +
			wrong(b.ProducerID() != f.producer, protocol.UnknownProducerID) + wrong(f.refuse, protocol.NotLeaderOrFollower)
		f.records = bytes.Clone(b)
		resp.(*kmsg.ProduceResponse).Topics = []kmsg.ProduceResponseTopic{{TopicID: f.topic, Partitions: []kmsg.ProduceResponseTopicPartition{p}}}
	case *kmsg.FetchRequest:
		r := resp.(*kmsg.FetchResponse)
		r.SessionID = f.session
		r.ErrorCode = wrong(q.SessionID != 0 && q.SessionID != f.session, protocol.FetchSessionIDNotFound)
		p := kmsg.NewFetchResponseTopicPartition()
		p.RecordBatches, p.HighWatermark = f.records, int64(f.node)
		r.Topics = []kmsg.FetchResponseTopic{{TopicID: f.topic, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
	}
	return resp
}

// batch returns a batch with one record of a producer.
func batch(producer int64, value string) []byte {
	var b record.Builder
	b.Add(0, nil, []byte(value))
	whole := b.Bytes()
	whole.SetProducer(producer, 0)
	return whole
}

// recorded runs a client against a and returns the recording.
func recorded(t *testing.T, a *fake) []byte {
	t.Helper()
	var file closer
	r, err := recording.Start(&file, slog.New(slog.DiscardHandler), 0)
	if err != nil {
		t.Fatal(err)
	}
	a.run(t, func(nc net.Conn) net.Conn {
		return r.Tape(nc, recording.Record{Broker: -1, Remote: nc.RemoteAddr().String()})
	})
	nc, err := net.Dial("tcp", a.l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	id := int32(0)
	ask := func(version int16, req kmsg.Request) kmsg.Response {
		t.Helper()
		req.SetVersion(version)
		id++
		if _, err := nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("x")).AppendRequest(nil, req, id)); err != nil {
			t.Fatal(err)
		}
		frame, err := response.ReadFrame(nc, nil, response.MaxSize)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := decodeResponse(req, frame)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	ask(7, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t"}}})
	m := ask(12, kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse)
	p := ask(4, kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse)
	ask(3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	j := ask(9, &kmsg.JoinGroupRequest{Group: "g"}).(*kmsg.JoinGroupResponse)
	ask(4, &kmsg.HeartbeatRequest{Group: "g", MemberID: j.MemberID, Generation: j.Generation})
	q := &kmsg.ProduceRequest{Acks: 1, Topics: []kmsg.ProduceRequestTopic{{TopicID: m.Topics[0].TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch(p.ProducerID, "hello")}}}}}
	if r := ask(13, q).(*kmsg.ProduceResponse); r.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	s := ask(16, kmsg.NewPtrFetchRequest()).(*kmsg.FetchResponse)
	ask(16, &kmsg.FetchRequest{SessionID: s.SessionID, SessionEpoch: 1})
	ask(1, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("hunter2")})
	nc.Close()
	a.l.Close()
	a.wg.Wait()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

type closer struct{ bytes.Buffer }

func (*closer) Close() error { return nil }

func run(t *testing.T, file []byte, to *fake) (*Result, string) {
	t.Helper()
	from, err := recording.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	r, err := Run(t.Context(), from, to.l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	r.Print(&out)
	return r, out.String()
}

// Ids chosen by one cluster are translated to those of the other, in requests, responses and
// records. Only real differences remain.
func TestReplay(t *testing.T) {
	file := recorded(t, newFake(t, 1))
	plain := func(nc net.Conn) net.Conn { return nc }
	b := newFake(t, 2)
	b.run(t, plain)
	r, out := run(t, file, b)
	if len(r.Differences) != 0 || r.Requests != 9 || r.Compared != 9 || r.Skipped != 1 || r.Offsets != 1 {
		t.Errorf("%s", out)
	}
	if got := record.Batch(b.records); got.ProducerID() != b.producer || !bytes.Contains(got, []byte("hello")) {
		t.Errorf("%q", got)
	}
	// The replay retries if a cluster needs time to make a new topic or coordinator available.
	slow := newFake(t, 5)
	slow.late.Store(3)
	slow.run(t, plain)
	if r, out := run(t, file, slow); len(r.Differences) != 0 || r.Requests != 9 {
		t.Errorf("%s", out)
	}
	c := newFake(t, 3)
	c.refuse = true
	c.run(t, plain)
	if _, out = run(t, file, c); !strings.Contains(out, "Produce Topics.Partitions.ErrorCode: NONE, now NOT_LEADER_OR_FOLLOWER: 1 times, first on connection 1 at ") {
		t.Errorf("%s", out)
	}
	// A cluster that closes the connection instead of answering.
	silent := newFake(t, 4)
	silent.run(t, func(nc net.Conn) net.Conn { nc.Close(); return nc })
	if r, out = run(t, file, silent); r.Compared != 0 || !strings.Contains(out, "a response, now none") {
		t.Errorf("%s", out)
	}
}

// TestCompression checks that brokers which compress the same records differently return the same
// records.
func TestCompression(t *testing.T) {
	response := func(codec record.Codec, level int, value string) *kmsg.FetchResponse {
		plain := batch(1, value)
		b := record.Batch(codec.Compress(slices.Clone(plain[:record.HeaderSize]), plain[record.HeaderSize:], level))
		b[22] |= byte(codec) // the attributes
		binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
		p := kmsg.NewFetchResponseTopicPartition()
		p.RecordBatches = b
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{p}}}}
	}
	text := strings.Repeat("one espresso, two ", 40)
	for value, want := range map[string]int{text: 0, text + "teas": 1} {
		f := newFetched()
		f.addBatches(f.before, response(record.Gzip, 1, text))
		f.addBatches(f.after, response(record.Zstd, 3, value))
		c := comparison{ids: newIDs(), differences: map[differenceKey]*Difference{}, ignored: map[string]int{}}
		if both := f.compareRecords(&c); both != 1 || len(c.differences) != want {
			t.Errorf("%d offsets compared, %d differences, want 1 and %d", both, len(c.differences), want)
		}
	}
}

// TestLost checks that the result mentions requests that the recording has lost.
func TestLost(t *testing.T) {
	p := &player{conns: map[uint32]*replayedConn{}}
	p.replayRecord(t.Context(), &recording.Record{Kind: recording.Lost, Count: 7})
	p.replayRecord(t.Context(), &recording.Record{Kind: recording.Answer, Part: recording.NoRoom})
	// This request belongs to a lost connection.
	p.replayRecord(t.Context(), &recording.Record{Kind: recording.Request, Conn: 3})
	p.replayRecord(t.Context(), &recording.Record{Kind: recording.Answer, Conn: 3})
	var out strings.Builder
	p.outcome.Print(&out)
	if !strings.HasPrefix(out.String(), "0 requests sent, 1 skipped, ") || !strings.Contains(out.String(), "8 requests, responses or connections are missing") {
		t.Error(out.String())
	}
}

// A late replay does not wait for records.
func TestHurry(t *testing.T) {
	for late, want := range map[time.Duration]int32{0: 500, time.Minute: 0} {
		q := &kmsg.FetchRequest{MaxWaitMillis: 500}
		if shortenWait(q, late); q.MaxWaitMillis != want {
			t.Errorf("%v late: waits for %d ms, want %d", late, q.MaxWaitMillis, want)
		}
	}
}

func TestShow(t *testing.T) {
	from, err := recording.NewReader(bytes.NewReader(recorded(t, newFake(t, 1))))
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := Show(from, &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"opened by 127.0.0.1", "> 6 Heartbeat v4 {Group:\"g\" Generation:11 MemberID:\"member-1\"}", "< 6 Heartbeat {}", "SaslAuthenticate v1 (key 36), 22 bytes has credentials", "closed",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
	if strings.Contains(out.String(), "hunter2") {
		t.Error("the output contains a password")
	}
}
