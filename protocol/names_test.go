package protocol

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testseed"
)

// ReadProduceStart returns the same fields as decoding the whole request, and AppendTo restores the
// original bytes.
func TestProduceStart(t *testing.T) {
	id := "txn"
	for v := int16(0); v <= 13; v++ {
		for topics := range 3 {
			q := kmsg.NewPtrProduceRequest()
			q.Acks, q.TimeoutMillis, q.Version = -1, 1234, v
			if topics > 0 {
				q.TransactionID = &id
			}
			for range topics {
				q.Topics = append(q.Topics, kmsg.ProduceRequestTopic{Topic: strings.Repeat("x", 126), TopicID: [16]byte{1, 2, 3},
					Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 7, Records: []byte("records")}}})
			}
			body := q.AppendTo(nil)
			s, n, err := ReadProduceStart(v, body)
			if err != nil || s.Acks != -1 || s.TimeoutMillis != 1234 || s.Topics != topics || string(s.TransactionalID) != id && v >= 3 && topics > 0 ||
				topics > 0 && v < 13 && string(s.Topic) != q.Topics[0].Topic || topics > 0 && v >= 13 && s.TopicID != q.Topics[0].TopicID {
				t.Errorf("v%d, %d topics: %+v, %v", v, topics, s, err)
			}
			if !bytes.Equal(s.AppendTo(nil, v), body[:n]) {
				t.Errorf("v%d, %d topics: changed after a round trip", v, topics)
			}
			for short := range n {
				if _, _, err := ReadProduceStart(v, body[:short]); !errors.Is(err, ErrMalformed) {
					t.Errorf("v%d cut at %d: %v", v, short, err)
				}
			}
		}
	}
}

// cutter is a Cutter that collects the forwarded bytes.
type cutter struct {
	trickle
	out []byte
}

func (c *cutter) Pass(n int) error {
	b, err := c.Peek(n)
	c.out = append(c.out, b...)
	c.took += len(b)
	return err
}

func (c *cutter) Drop(n int) error {
	c.took += n
	return nil
}

// A Fetch response without its topic prefixes decodes to the same values otherwise. Invalid data
// causes no panic.
func TestCutTopics(t *testing.T) {
	seed := testseed.Get(t)
	g := rand.New(rand.NewPCG(seed, 5))
	for v := int16(4); v <= 12; v++ {
		r := kmsg.NewPtrFetchResponse()
		r.Version, r.SessionID = v, 77
		for _, name := range []string{"", "orders", strings.Repeat("y", 121), strings.Repeat("z", 126)} {
			r.Topics = append(r.Topics, kmsg.FetchResponseTopic{Topic: "team." + name, Partitions: []kmsg.FetchResponseTopicPartition{
				{Partition: 3, HighWatermark: 9, AbortedTransactions: []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 4}}, RecordBatches: []byte("records")}, {}}})
		}
		body := r.AppendTo(nil)
		if session, n, err := FetchStart(v, body); n != 4 || err != nil || v >= 7 && session != 77 {
			t.Errorf("v%d: session %d, %d topics, %v", v, session, n, err)
		}
		c := &cutter{trickle: trickle{b: bytes.Clone(body)}}
		left, err := CutTopics(v, len(body), "team.", c)
		if err == nil {
			err = c.Pass(left)
		}
		if err != nil || len(c.out) != len(body)-4*len("team.") {
			t.Errorf("v%d: %d of %d bytes, %v", v, len(c.out), len(body), err)
			continue
		}
		for i := range r.Topics {
			r.Topics[i].Topic = r.Topics[i].Topic[5:]
		}
		got := kmsg.NewPtrFetchResponse()
		got.Version = v
		if err := DecodeResponse(got, c.out, nil); err != nil || !bytes.Equal(got.AppendTo(nil), r.AppendTo(nil)) {
			t.Errorf("v%d: %v\n%+v", v, err, got)
		}
		if _, err := CutTopics(v, len(body), "other", &cutter{trickle: trickle{b: bytes.Clone(body)}}); !errors.Is(err, ErrMalformed) {
			t.Errorf("v%d: %v", v, err)
		}
		for range 2000 {
			b := bytes.Clone(body)
			b[g.IntN(len(b))] = byte(g.Uint32())
			if _, err := CutTopics(v, len(b), "team.", &cutter{trickle: trickle{b: b}}); err != nil && !errors.Is(err, ErrMalformed) {
				t.Fatalf("v%d: %v", v, err)
			}
		}
	}
}
