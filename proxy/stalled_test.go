package proxy

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/proxy/filter"
)

// stall is longer than a busy machine makes clients and brokers stand still.
const stall = 5 * time.Second

// startWith starts a proxy that offers all brokers at one address.
func startWith(t *testing.T, cfg Config, upstream string) *Proxy {
	cfg.Clusters = []Cluster{{Single: true, Listen: "127.0.0.1:0", Upstream: []string{upstream}}}
	p, err := Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

// A client that sends only a part of a frame does not block the memory for it forever.
func TestStalledClient(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.answer = echo
	f.run(t)
	p := startWith(t, Config{Memory: 1 << 20, StallTimeout: stall}, f.addr())
	big := requestFrame(produce(1, 600_000), 1, "")
	stalled := dial(t, p.Addr())
	if _, err := stalled.Write(big[:len(big)/2]); err != nil {
		t.Fatal(err)
	}
	if err := stalled.closed(); err != nil {
		t.Error(err)
	}
	dial(t, p.Addr()).ask(produce(1, 600_000))
}

// deaf makes a broker read one byte of each connection and then stop. The channel receives a value
// for each byte read.
func deaf(t *testing.T, f *fake) <-chan struct{} {
	began := make(chan struct{}, 1)
	serve := func(nc net.Conn) {
		if _, err := io.ReadFull(nc, make([]byte, 1)); err != nil {
			return
		}
		began <- struct{}{}
		<-t.Context().Done()
	}
	f.serve.Store(&serve)
	return began
}

// large returns a request that does not fit into socket buffers.
func large() *kmsg.ProduceRequest {
	r := produceTo(1, 1)
	r.Topics[0].Partitions[0].Records = make([]byte, 64<<20)
	return r
}

// A broker that stops reading fails only the requests for its partitions, and does not block memory
// forever.
func TestStalledBroker(t *testing.T) {
	t.Parallel()
	all := trio(t)
	p := startWith(t, Config{StallTimeout: stall}, all[0].addr())
	c := dial(t, p.Addr())
	c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
	deaf(t, all[1])
	if r := c.ask(large()).(*kmsg.ProduceResponse); r.Topics[0].Partitions[0].ErrorCode != int16(protocol.NetworkException) {
		t.Errorf("%+v", r)
	}
}

// Close returns while the proxy is writing to a broker that does not read.
func TestCloseWhileStalled(t *testing.T) {
	all := trio(t)
	p := startWith(t, Config{StallTimeout: time.Hour}, all[0].addr())
	c := dial(t, p.Addr())
	c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
	began := deaf(t, all[1])
	if _, err := c.Write(requestFrame(large(), 2, "")); err != nil {
		t.Fatal(err)
	}
	<-began
	p.Close()
}

// Two Fetch requests that each hold memory the other one needs are both answered.
func TestFetchesWaitForEachOther(t *testing.T) {
	t.Parallel()
	all := trio(t)
	p := startWith(t, Config{Memory: 200_000, StallTimeout: stall}, all[0].addr())
	c := dial(t, p.Addr())
	c.ask(version(kmsg.NewPtrMetadataRequest(), 12))
	// Broker 3 answers after both responses of broker 2 have arrived.
	arrived := make(chan struct{})
	serve := func(nc net.Conn) {
		select {
		case <-arrived:
			all[2].talk(nc)
		case <-t.Context().Done():
		}
	}
	all[2].serve.Store(&serve)
	fetch := version(kmsg.NewPtrFetchRequest(), 12)
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = "t"
	for _, n := range []int32{7, 8} {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition = n
		topic.Partitions = append(topic.Partitions, partition)
	}
	fetch.Topics = append(fetch.Topics, topic)
	for i := range int32(2) {
		if _, err := c.Write(requestFrame(fetch, 10+i, "")); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Condition(t, "the proxy holds both responses of broker 2", func() bool {
		return p.responseMemory.frames.Used() >= 140_000
	})
	close(arrived)
	for i := range int32(2) {
		r, err := c.answer(fetch, 10+i)
		if err != nil {
			t.Fatal(err)
		}
		got := r.(*kmsg.FetchResponse).Topics[0].Partitions
		if len(got) != 2 || len(got[0].RecordBatches) != 70_000 || got[1].ErrorCode != int16(protocol.NotLeaderOrFollower) {
			t.Errorf("%d: %d partitions, codes %d and %d", i, len(got), got[0].ErrorCode, got[len(got)-1].ErrorCode)
		}
	}
}

// A refused request holds no memory while its response waits for earlier responses.
func TestRefusedWhileWaiting(t *testing.T) {
	f := newFake(t)
	f.answer = func(protocol.Header, kmsg.Request) kmsg.Response { return nil }
	f.run(t)
	refusing := hooks{{Key: 0, Before: func(*filter.Exchange) error { return filter.Refuse(protocol.PolicyViolation, "") }}}
	p, err := Start(Config{Memory: 100 << 20, StallTimeout: time.Hour, Clusters: []Cluster{
		{Listen: "127.0.0.1:0", Upstream: []string{f.addr()}, Filters: []filter.Filter{refusing}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	waits := dial(t, p.Addr())
	for _, req := range []kmsg.Request{ids(1), large()} {
		if _, err := waits.Write(requestFrame(req, 1, "")); err != nil {
			t.Fatal(err)
		}
	}
	dial(t, p.Addr()).ask(large())
}
