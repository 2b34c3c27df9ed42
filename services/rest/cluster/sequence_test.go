package cluster

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

// newSmallTopic returns a producer, and creates the topic t, which takes batches of 1,000 bytes.
func newSmallTopic(t *testing.T, opts ...kgo.Opt) *Producer {
	p, err := NewProducer(append(opts, kgo.SeedBrokers(brokertest.Start(t).Addr())))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Client.Close)
	limit := map[string]*string{"max.message.bytes": new("1000")}
	if _, err := kadm.NewClient(p.Client).CreateTopic(testwait.Context(t), 1, 1, limit, "t"); err != nil {
		t.Fatal(err)
	}
	return p
}

func compressible(size int) *kgo.Record {
	return &kgo.Record{Topic: "t", Value: bytes.Repeat([]byte("x"), size)}
}

func TestSequenceSplitsBatch(t *testing.T) {
	p, ctx := newSmallTopic(t, kgo.ManualFlushing()), testwait.Context(t)
	var s Sequence
	var sent []*Delivery
	for range 9 { // too small to hold back any, like the records of concurrent requests
		sent = append(sent, s.Send(p, compressible(80)))
	}
	others := p.Send(compressible(500))
	if err := p.Client.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	for i, d := range sent {
		if err := p.Wait(ctx, d); err != nil || d.Offset != int64(i) {
			t.Errorf("record %d has offset %d: %v", i, d.Offset, err)
		}
	}
	if p.Wait(ctx, others) == nil {
		t.Error("the batch was not too large")
	}
}

func TestSequenceStaysWithinLimit(t *testing.T) {
	p, ctx := newSmallTopic(t), testwait.Context(t)
	var s Sequence
	var sent []*Delivery
	for range 300 {
		sent = append(sent, s.Send(p, compressible(300)))
	}
	for i, d := range sent {
		if err := p.Wait(ctx, d); err != nil || d.Offset != int64(i) || d.wasTooLarge {
			t.Fatalf("record %d has offset %d, was too large: %t, %v", i, d.Offset, d.wasTooLarge, err)
		}
	}
}

// A record that another one has overtaken is rejected, rather than stored out of order.
func TestSequenceKeepsOrder(t *testing.T) {
	p, ctx := newSmallTopic(t), testwait.Context(t)
	var s Sequence
	first := s.Send(p, compressible(1000))
	<-first.Done()
	s.hurry = true // as after a timeout
	second := s.Send(p, compressible(1))
	s.hurry = false
	if err := p.Wait(ctx, first); err == nil {
		t.Errorf("the first record was stored at offset %d, after the second", first.Offset)
	}
	if err := p.Wait(ctx, second); err != nil {
		t.Error(err)
	}
	large := s.Send(p, compressible(5000))
	<-large.Done()
	last := s.Send(p, compressible(1))
	for i, d := range []*Delivery{large, last} {
		if err := p.Wait(ctx, d); err != nil || d.Offset != int64(1+i) {
			t.Errorf("record %d has offset %d: %v", 2+i, d.Offset, err)
		}
	}
}

func TestSequenceKeepsConfiguredCodec(t *testing.T) {
	p := newSmallTopic(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err := p.Wait(testwait.Context(t), new(Sequence).Send(p, compressible(5000))); err == nil {
		t.Error("the record was compressed despite compression.type=none")
	}
}
