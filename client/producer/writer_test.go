package producer_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client/producer"
	"weir/internal/testkit/testwait"
)

// earlySender sends the buffered records before a record with a key is added. kgo does that by itself
// if the goroutine of the previous flush is still running.
type earlySender struct{ client *kgo.Client }

func (e *earlySender) OnNewClient(c *kgo.Client) { e.client = c }

func (e *earlySender) OnProduceRecordBuffered(r *kgo.Record) {
	if r.Key != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		defer cancel()
		_ = e.client.Flush(ctx) // times out if the response is delayed
	}
}

func TestLateRecordDoesNotOvertakeRejectedOne(t *testing.T) {
	ctx := testwait.Context(t)
	like, err := kgo.NewClient(kgo.SeedBrokers(brokertest.Start(t).Addr()), producer.DefaultCompression(),
		kgo.DefaultProduceTopic("t"), kgo.DisableIdempotentWrite())
	if err != nil {
		t.Fatal(err)
	}
	defer like.Close()
	if _, err := kadm.NewClient(like).CreateTopic(ctx, 1, 1, map[string]*string{"max.message.bytes": new("10000")}, "t"); err != nil {
		t.Fatal(err)
	}
	w, err := producer.NewWriter(like, kgo.WithHooks(&earlySender{}))
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for i, r := range w.Write(ctx, &kgo.Record{Value: make([]byte, 50_000)}, &kgo.Record{Key: []byte("late")}) {
		if r.Err != nil || r.Record.Offset != int64(i) {
			t.Errorf("record %d has offset %d and error %v", i, r.Record.Offset, r.Err)
		}
	}
}
