package shadow

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/cputime"
	"weir/protocol"
	"weir/protocol/record"
	"weir/proxy/filter"
)

// startAnswering starts a broker that stores nothing, and answers what a producer asks. So a
// benchmark measures little else than the proxy.
func startAnswering(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { l.Close() })
	addr := l.Addr().(*net.TCPAddr)
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go answerAll(nc, addr)
		}
	}()
	return addr.String()
}

func answerAll(nc net.Conn, addr *net.TCPAddr) {
	defer nc.Close()
	in := bufio.NewReaderSize(nc, 64<<10)
	var frame []byte
	for {
		var size [4]byte
		if _, err := io.ReadFull(in, size[:]); err != nil {
			return
		}
		frame = slices.Grow(frame[:0], int(binary.BigEndian.Uint32(size[:])))[:binary.BigEndian.Uint32(size[:])]
		if _, err := io.ReadFull(in, frame); err != nil {
			return
		}
		h, body, err := protocol.ParseHeader(frame)
		if err != nil {
			return
		}
		q := protocol.NewRequest(h)
		if err := protocol.Decode(q, body, nil); err != nil {
			return
		}
		r := answer(q, addr)
		out := protocol.AppendResponseHeader(make([]byte, 4), h.Key, h.Version, h.CorrelationID)
		out = r.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		if _, err := nc.Write(out); err != nil {
			return
		}
	}
}

func answer(q kmsg.Request, addr *net.TCPAddr) kmsg.Response {
	r := q.ResponseKind()
	switch r := r.(type) {
	case *kmsg.MetadataResponse:
		r.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 1, Host: addr.IP.String(), Port: int32(addr.Port)}}
		r.Topics = []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1}}}}
	case *kmsg.ProduceResponse:
		t := kmsg.NewProduceResponseTopic()
		t.Topic = "t"
		t.Partitions = []kmsg.ProduceResponseTopicPartition{kmsg.NewProduceResponseTopicPartition()}
		r.Topics = append(r.Topics, t)
	}
	return r
}

// BenchmarkProduce measures the time and the CPU of a Produce request through the proxy: without a
// filter, with the filter for another topic, with copies, and with copies for a cluster that is
// down. The CPU is that of all: the client, the proxy and both clusters.
func BenchmarkProduce(b *testing.B) {
	first := startAnswering(b)
	second := startAnswering(b)
	for _, size := range []int{1 << 10, 16 << 10, 1 << 20} {
		var build record.Builder
		build.Add(1, nil, make([]byte, size))
		q := kmsg.NewPtrProduceRequest()
		q.Version = 9
		q.Acks = -1
		q.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: build.Bytes()}}}}
		frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, q, 1)
		for name, c := range map[string]Config{
			"no-filter": {}, "other-topic": {Topics: []string{"x"}, Upstream: []string{second}},
			"copied": {Topics: []string{"t"}, Upstream: []string{second}}, "down": {Topics: []string{"t"}, Upstream: []string{refusing(b)}},
		} {
			b.Run(fmt.Sprint(size>>10, "KiB/", name), func(b *testing.B) {
				var filters []filter.Filter
				if len(c.Topics) > 0 {
					f, _ := newFilter(b, c)
					filters = append(filters, f)
				}
				produceAll(b, startProxy(b, first, filters...).Addr(), frame)
			})
		}
	}
}

func produceAll(b *testing.B, addr string, frame []byte) {
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		b.Fatal(err)
	}
	defer nc.Close()
	in := bufio.NewReader(nc)
	took := make([]time.Duration, 0, b.N)
	before := cputime.Used()
	for b.Loop() {
		start := time.Now()
		if _, err := nc.Write(frame); err != nil {
			b.Fatal(err)
		}
		var size [4]byte
		if _, err := io.ReadFull(in, size[:]); err != nil {
			b.Fatal(err)
		}
		if _, err := in.Discard(int(binary.BigEndian.Uint32(size[:]))); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(start))
	}
	b.ReportMetric(float64(cputime.Used()-before)/float64(b.N), "cpu-ns/op")
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Nanoseconds()), "median-ns")
	b.ReportMetric(float64(took[len(took)/10].Nanoseconds()), "fast-ns")
}
