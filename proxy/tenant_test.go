package proxy

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/filter/tenant"
)

func team(t testing.TB) []filter.Filter {
	f, err := tenant.New(tenant.Config{Prefix: "team."})
	if err != nil {
		t.Fatal(err)
	}
	return []filter.Filter{f}
}

// Records keep their bytes when the topic is renamed, both in messages held in memory and in
// streamed ones.
func TestTenantRecords(t *testing.T) {
	f := newFake(t)
	mine, theirs := [16]byte{1}, [16]byte{2}
	var sent *kmsg.ProduceRequest
	f.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		switch q := req.(type) {
		case *kmsg.ProduceRequest:
			sent = q
			if q.Acks == 0 {
				return nil
			}
			r := q.ResponseKind().(*kmsg.ProduceResponse)
			for _, one := range q.Topics {
				r.Topics = append(r.Topics, kmsg.ProduceResponseTopic{Topic: one.Topic, TopicID: one.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{{BaseOffset: 5}}})
			}
			return r
		case *kmsg.FetchRequest:
			r := q.ResponseKind().(*kmsg.FetchResponse)
			for _, one := range q.Topics {
				r.Topics = append(r.Topics, kmsg.FetchResponseTopic{Topic: one.Topic, TopicID: one.TopicID,
					Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: bytes.Repeat([]byte{7}, int(q.MaxBytes))}}})
			}
			return r
		case *kmsg.MetadataRequest:
			r := q.ResponseKind().(*kmsg.MetadataResponse)
			for _, one := range q.Topics {
				name := map[[16]byte]string{mine: "team.a", theirs: "b"}[one.TopicID]
				r.Topics = append(r.Topics, kmsg.MetadataResponseTopic{Topic: &name, TopicID: one.TopicID})
			}
			return r
		}
		return req.ResponseKind()
	}
	f.run(t)
	p, _ := start(t, Cluster{Filters: team(t)}, f.addr())
	c := dial(t, p.Addr())
	id := "txn"
	for _, v := range []int16{3, 8, 9, 12, 13} {
		for _, size := range []int{10, 15_000, 60_000, 500_000} {
			for topics := 1; topics <= 2; topics++ {
				q := version(kmsg.NewPtrProduceRequest(), v)
				q.Acks, q.TransactionID = 1, &id
				for range topics {
					q.Topics = append(q.Topics, kmsg.ProduceRequestTopic{Topic: strings.Repeat("a", 122), TopicID: mine,
						Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 3, Records: bytes.Repeat([]byte{9}, size)}}})
				}
				r := c.ask(q).(*kmsg.ProduceResponse)
				if *sent.TransactionID != "team.txn" || len(sent.Topics) != topics || v < 13 && sent.Topics[0].Topic != "team."+q.Topics[0].Topic ||
					!bytes.Equal(sent.Topics[topics-1].Partitions[0].Records, q.Topics[0].Partitions[0].Records) {
					t.Fatalf("v%d, %d bytes: %s, %d topics", v, size, *sent.TransactionID, len(sent.Topics))
				}
				if len(r.Topics) != topics || r.Topics[0].Topic != q.Topics[0].Topic && v < 13 || r.Topics[0].Partitions[0].BaseOffset != 5 {
					t.Fatalf("v%d: %+v", v, r)
				}
			}
		}
	}
	for _, v := range []int16{4, 11, 12, 13, 17} {
		for _, size := range []int{10, 60_000, 500_000} {
			q := version(kmsg.NewPtrFetchRequest(), v)
			q.MaxBytes = int32(size)
			for _, name := range []string{strings.Repeat("b", 122), "c"} {
				q.Topics = append(q.Topics, kmsg.FetchRequestTopic{Topic: name, TopicID: mine, Partitions: []kmsg.FetchRequestTopicPartition{{}}})
			}
			r := c.ask(q).(*kmsg.FetchResponse)
			if len(r.Topics) != 2 || v < 13 && (r.Topics[0].Topic != q.Topics[0].Topic || r.Topics[1].Topic != "c") || len(r.Topics[1].Partitions[0].RecordBatches) != size {
				t.Fatalf("v%d, %d bytes: %d topics, %q", v, size, len(r.Topics), r.Topics[0].Topic)
			}
		}
	}
	q := version(kmsg.NewPtrProduceRequest(), 13)
	q.Acks = 1
	q.Topics = []kmsg.ProduceRequestTopic{{TopicID: theirs, Partitions: []kmsg.ProduceRequestTopicPartition{{}}}}
	if r := c.ask(q).(*kmsg.ProduceResponse); r.Topics[0].TopicID != theirs || sent.Topics[0].TopicID == theirs {
		t.Errorf("topic id %v reached the cluster and came back as %v", sent.Topics[0].TopicID, r.Topics[0].TopicID)
	}
}
