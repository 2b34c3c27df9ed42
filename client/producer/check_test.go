package producer_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client/producer"
	"weir/internal/testkit/testwait"
)

// The checks reject exactly the records that the broker rejects.
func TestLimitsAgreeWithTheBroker(t *testing.T) {
	ctx := testwait.Context(t)
	like, err := kgo.NewClient(kgo.SeedBrokers(brokertest.Start(t).Addr()), producer.DefaultCompression(),
		kgo.DisableIdempotentWrite())
	if err != nil {
		t.Fatal(err)
	}
	defer like.Close()
	random := make([]byte, 3000)
	_, _ = rand.Read(random) // never fails
	all := []kgo.Record{{Key: []byte("k")}, {Value: make([]byte, 5000)}, {Value: make([]byte, 50_000)}, {Value: random},
		{Timestamp: time.Now().Add(2 * time.Hour)}, {Timestamp: time.Now().Add(-2 * time.Hour)}, {Timestamp: time.UnixMilli(-1)}}
	for size := 1920; size < 1930; size++ {
		all = append(all, kgo.Record{Value: random[:size], Headers: []kgo.RecordHeader{{Key: "a", Value: []byte("b")}}})
	}
	for i, config := range []string{"compression.type=producer", "compression.type=uncompressed", "cleanup.policy=compact",
		"message.timestamp.before.max.ms=3600000", "message.timestamp.type=LogAppendTime", "max.decompressed.message.bytes=10000"} {
		topic := fmt.Sprint("t", i)
		name, value, _ := strings.Cut(config, "=")
		configs := map[string]*string{"max.message.bytes": new("2000"), name: &value}
		if _, err := kadm.NewClient(like).CreateTopic(ctx, 1, 1, configs, topic); err != nil {
			t.Fatal(err)
		}
		limits := producer.ReadLimits(ctx, like, topic)
		w, err := producer.NewWriter(like)
		if err != nil {
			t.Fatal(err)
		}
		for j, r := range all {
			r.Topic = topic
			checked := limits.Check(&r)
			if checked == nil {
				checked = limits.CheckSize(&r)
			}
			if written := w.Write(ctx, &r).FirstErr(); (checked == nil) != (written == nil) {
				t.Errorf("%s, record %d: the check returns %v, and the broker %v", config, j, checked, written)
			}
		}
		w.Close()
	}
}
