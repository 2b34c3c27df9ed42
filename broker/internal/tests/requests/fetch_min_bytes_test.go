package requests_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
)

// A Fetch waits until the topic has min_bytes for the client, while records arrive a batch at a
// time.
func TestFetchWaitsForMinBytes(t *testing.T) {
	b := testbed.NewUnixBed(t)
	w := b.Witness(t)
	q := testbed.LongPoll("witness").(*kmsg.FetchRequest)
	q.MinBytes = int32(20 * len(testbed.GoodBatch()))
	type answer struct {
		resp kmsg.Response
		err  error
	}
	answers := make(chan answer)
	nc := b.Dial(t)
	defer nc.Close()
	go func() {
		resp, err := testbed.Exchange(nc, q, 1)
		answers <- answer{resp, err}
	}()
	for limit := time.Now().Add(testbed.Patience); ; {
		select {
		case a := <-answers:
			if a.err != nil {
				t.Fatal(a.err)
			}
			if got := len(a.resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches); got < int(q.MinBytes) {
				t.Errorf("the client got %d bytes, and had asked for %d", got, q.MinBytes)
			}
			return
		default:
			w.Check(t)
		}
		if time.Now().After(limit) {
			t.Fatal("the client waits although there are enough bytes")
		}
	}
}
