package proxy

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// slowBroker leads partition 0 of the topic t, and responds to each fetch when the test says so.
type slowBroker struct {
	*fake
	waiting chan kmsg.Request
	records chan []byte
}

func newSlowBroker(t *testing.T) *slowBroker {
	b := &slowBroker{trio(t)[0], make(chan kmsg.Request, 1), make(chan []byte)}
	t.Cleanup(func() { close(b.records) })
	usual := b.answer
	b.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
		if h.Key != int16(kmsg.Fetch) && h.Key != int16(kmsg.ShareFetch) {
			return usual(h, req)
		}
		b.waiting <- req
		records := <-b.records
		if r, ok := coded(req, 0).(*kmsg.FetchResponse); ok {
			r.Topics[0].Partitions[0].RecordBatches = records
			return r
		}
		r := req.ResponseKind().(*kmsg.ShareFetchResponse)
		if records != nil {
			r.Topics = []kmsg.ShareFetchResponseTopic{{TopicID: [16]byte{7}, Partitions: []kmsg.ShareFetchResponseTopicPartition{{
				Records: records, AcquiredRecords: []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{DeliveryCount: 1}},
			}}}}
		}
		return r
	}
	return b
}

// fetch returns the response to a request that waits at the broker during a call of meanwhile.
func (b *slowBroker) fetch(c *client, q kmsg.Request, records []byte, meanwhile func(kmsg.Request)) kmsg.Response {
	c.t.Helper()
	if _, err := c.Write(requestFrame(q, 1, "test")); err != nil {
		c.t.Fatal(err)
	}
	meanwhile(<-b.waiting)
	b.records <- records
	resp, err := c.answer(q, 1)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// A Fetch that waits at the broker during a reload returns no records, whether the proxy would have
// streamed its response or not.
func TestReloadDuringFetch(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, v Cluster) {
		b := newSlowBroker(t)
		p, _ := start(t, v, b.addr())
		c := dial(t, p.Addr())
		q := version(kmsg.NewPtrFetchRequest(), 12)
		q.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{}}}}
		for _, size := range []int{10, 1 << 20} {
			for _, step := range []struct {
				reload func(kmsg.Request)
				want   int
			}{
				{func(kmsg.Request) { deny(t, p, "other") }, 0},
				{func(kmsg.Request) {}, size},
				{func(kmsg.Request) { reloadWith(t, p, func(v *Cluster) { v.Filters = nil }) }, size},
			} {
				got := b.fetch(c, q, make([]byte, size), step.reload).(*kmsg.FetchResponse).Topics[0].Partitions[0]
				if got.ErrorCode != 0 || len(got.RecordBatches) != step.want {
					t.Errorf("%d of %d bytes and error %d, want %d bytes", len(got.RecordBatches), size, got.ErrorCode, step.want)
				}
			}
		}
	})
}

// The records that a ShareFetch acquires across a reload pass the new filters in the next response.
func TestReloadDuringShareFetch(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, v Cluster) {
		b := newSlowBroker(t)
		p, _ := start(t, v, b.addr())
		c := dial(t, p.Addr())
		q := version(kmsg.NewPtrShareFetchRequest(), 1)
		q.GroupID, q.MemberID, q.MaxRecords, q.MaxWaitMillis = kmsg.StringPtr("s"), kmsg.StringPtr(testMember), 100, 500
		q.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: [16]byte{7}, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
		expect := func(resp kmsg.Response, want string, code protocol.Code) {
			t.Helper()
			r, got := resp.(*kmsg.ShareFetchResponse), ""
			for _, topic := range r.Topics {
				got += string(topic.Partitions[0].Records)
				if (len(topic.Partitions[0].AcquiredRecords) > 0) != (want != "") {
					t.Errorf("acquired: %+v, want the records %q", topic.Partitions[0].AcquiredRecords, want)
				}
			}
			if got != want || protocol.Code(r.ErrorCode) != code {
				t.Fatalf("records %q and error %d, want %q and %v", got, r.ErrorCode, want, code)
			}
			q.Topics = nil
			q.ShareSessionEpoch++
		}
		upper := hooks{{Key: q.Key(), Response: func(_ *filter.Exchange, resp kmsg.Response) error {
			for _, topic := range resp.(*kmsg.ShareFetchResponse).Topics {
				topic.Partitions[0].Records = bytes.ToUpper(topic.Partitions[0].Records)
			}
			return nil
		}}}
		addFilter := func(kmsg.Request) { reloadWith(t, p, func(v *Cluster) { v.Filters = []filter.Filter{upper} }) }
		expect(b.fetch(c, q, []byte("first"), addFilter), "", protocol.None)
		expect(b.fetch(c, q, nil, addFilter), "", protocol.None)
		expect(b.fetch(c, q, nil, func(req kmsg.Request) {
			if q := req.(*kmsg.ShareFetchRequest); q.MaxRecords != 0 || q.MaxWaitMillis != 0 {
				t.Errorf("the broker is asked for more records: %+v", q)
			}
		}), "FIRST", protocol.None)
		expect(b.fetch(c, q, []byte("second"), func(kmsg.Request) { deny(t, p, "t") }), "", protocol.None)
		expect(c.ask(q), "", protocol.ShareSessionNotFound)
	})
}
