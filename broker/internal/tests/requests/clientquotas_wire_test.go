package requests_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
)

// setQuota sets a quota for the client ids of these tests; 0 removes it.
func setQuota(t *testing.T, b *testbed.Bed, key string, value float64) {
	t.Helper()
	nc := b.Dial(t)
	defer nc.Close()
	name := "hostile"
	q := kmsg.NewPtrAlterClientQuotasRequest()
	q.Version, q.Entries = 1, []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &name}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value == 0}},
	}}
	resp, err := testbed.Exchange(nc, q, 1)
	if err != nil || resp.(*kmsg.AlterClientQuotasResponse).Entries[0].ErrorCode != 0 {
		t.Fatalf("%s=%v: %+v, %v", key, value, resp, err)
	}
}

// quotas returns the quotas for the client ids of these tests.
func quotas(t *testing.T, b *testbed.Bed) map[string]float64 {
	t.Helper()
	nc := b.Dial(t)
	defer nc.Close()
	q := kmsg.NewPtrDescribeClientQuotasRequest()
	q.Version, q.Strict, q.Components = 1, true, []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "client-id", MatchType: kmsg.QuotasMatchTypeAny}}
	resp, err := testbed.Exchange(nc, q, 1)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, e := range resp.(*kmsg.DescribeClientQuotasResponse).Entries {
		for _, v := range e.Values {
			got[v.Key] = v.Value
		}
	}
	return got
}

// Quotas survive a restart. A client that fetches too much gets an empty response and a throttle
// time, and all records afterwards.
func TestClientQuotas(t *testing.T) {
	dir := "log.dirs=" + t.TempDir()
	first, log := testbed.StartBroker(t, nil, dir)
	b := &testbed.Bed{Network: "tcp", Addr: first.Addr(), Log: log}
	b.Create(t, "quotas")
	nc := b.Dial(t)
	defer nc.Close()
	const records = 11
	for range records {
		if resp, err := testbed.Exchange(nc, testbed.ProduceRequest(9, "quotas", testbed.GoodBatch()), 1); err != nil || resp.(*kmsg.ProduceResponse).ThrottleMillis != 0 {
			t.Fatalf("without a quota: %+v, %v", resp, err)
		}
	}
	size := len(testbed.GoodBatch())
	setQuota(t, b, "request_percentage", 1000)
	setQuota(t, b, "producer_byte_rate", 1)
	setQuota(t, b, "producer_byte_rate", 0)
	setQuota(t, b, "consumer_byte_rate", 1)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	// In ten windows the client may fetch ten batches. The next one takes minutes, so that a busy
	// machine cannot be late.
	next, log := testbed.StartBroker(t, nil, dir, fmt.Sprint("quota.window.size.seconds=", size))
	b = &testbed.Bed{Network: "tcp", Addr: next.Addr(), Log: log}
	b.Create(t, "quotas") // the topic exists: this waits for its leader
	want := map[string]float64{"request_percentage": 1000, "consumer_byte_rate": 1}
	if got := quotas(t, b); !maps.Equal(got, want) {
		t.Fatalf("quotas %v, want %v", got, want)
	}

	fetch := func(offset int64) (bytes int, throttle time.Duration) {
		t.Helper()
		q := kmsg.NewPtrFetchRequest()
		q.Version, q.MaxBytes, q.Topics = 11, 1<<20, []kmsg.FetchRequestTopic{{Topic: "quotas", Partitions: []kmsg.FetchRequestTopicPartition{{
			FetchOffset: offset, PartitionMaxBytes: 1 << 20, CurrentLeaderEpoch: -1}}}}
		nc := b.Dial(t)
		defer nc.Close()
		resp, err := testbed.Exchange(nc, q, 1)
		if err != nil {
			t.Fatal(err)
		}
		r := resp.(*kmsg.FetchResponse)
		for _, topic := range r.Topics {
			bytes += len(topic.Partitions[0].RecordBatches)
		}
		return bytes, time.Duration(r.ThrottleMillis) * time.Millisecond
	}
	// The quota of ten windows is available at once.
	if n, throttle := fetch(0); n != (records-1)*size || throttle != 0 {
		t.Errorf("the first fetch brings %d bytes of %d, throttled for %v", n, records*size, throttle)
	}
	if n, throttle := fetch(3 * (records - 1)); n != 0 || throttle <= 0 {
		t.Errorf("the second fetch brings %d bytes, throttled for %v", n, throttle)
	}
	setQuota(t, b, "consumer_byte_rate", 0)
	if n, throttle := fetch(3 * (records - 1)); n != size || throttle != 0 {
		t.Errorf("without a quota: %d bytes, throttled for %v", n, throttle)
	}
	if err := next.Close(); err != nil {
		t.Fatal(err)
	}

	// A batch that no quota window can hold is returned all the same.
	last, log := testbed.StartBroker(t, nil, dir, "quota.window.num=2", fmt.Sprint("quota.window.size.seconds=", size-1))
	b = &testbed.Bed{Network: "tcp", Addr: last.Addr(), Log: log}
	b.Create(t, "quotas")
	setQuota(t, b, "consumer_byte_rate", 1)
	if n, throttle := fetch(0); n != size || throttle <= 0 {
		t.Errorf("an oversized batch: %d bytes of %d, throttled for %v", n, size, throttle)
	}
	if n, _ := fetch(3); n != 0 {
		t.Errorf("the fetch after an oversized batch brings %d bytes", n)
	}
}
