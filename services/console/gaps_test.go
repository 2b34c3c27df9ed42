package console

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokers returns the addresses for other clients.
func (s *setup) brokers() []string { return s.client.OptValue(kgo.SeedBrokers).([]string) }

// Share groups have a page too, with their offsets and members.
func TestShareGroupPage(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	s.produce(&kgo.Record{Topic: "orders", Value: []byte("x")}, &kgo.Record{Topic: "orders", Value: []byte("y")})
	set := kmsg.NewPtrIncrementalAlterConfigsRequest()
	set.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset",
			Value: kmsg.StringPtr("earliest")}}}}
	if _, err := s.client.Request(t.Context(), set); err != nil {
		t.Fatal(err)
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(s.brokers()...), kgo.ClientID("worker"), kgo.ShareGroup("g"),
		kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for records := 0; records == 0 && ctx.Err() == nil; {
		fetches := c.PollFetches(ctx)
		records = fetches.NumRecords()
		c.MarkAcks(kgo.AckAccept, fetches.Records()...)
		if err := c.FlushAcks(ctx); err != nil {
			t.Fatal(err)
		}
	}
	s.contains(s.get("/groups", 200), "g", "share", "orders")
	s.contains(s.get("/group?id=g", 200), "Lag 0", "Members 1", "orders", "2 0 – worker")
	s.contains(s.get("/group?id=g", 200), "The group has active members.")
	c.Close()
	s.contains(s.get("/group?id=g", 200), "The group has no active members", "Preview")
	s.contains(s.post("/group?id=g", 200, "to", "start"), "Lag 2", "orders 0 0 2 2")
	s.contains(s.get("/groups", 200), "g share group Empty 2")
	s.contains(s.source("/group?id=g", 200), `href="/group/settings?id=g"`)
	settings := s.get("/group/settings?id=g", 200)
	s.contains(settings, "share.auto.offset.reset earliest group config", "errors.deadletterqueue.topic.name")
	s.lacks(settings, "consumer.session.timeout.ms")
}

// The links to the next and the previous record skip the ends of transactions.
func TestGapsBetweenRecords(t *testing.T) {
	s := start(t)
	s.create("orders", 1)
	c, err := kgo.NewClient(kgo.SeedBrokers(s.brokers()...), kgo.TransactionalID("x"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, value := range []string{"first", "second"} {
		err := c.BeginTransaction()
		if err == nil {
			err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr()
		}
		if err = errors.Join(err, c.EndTransaction(t.Context(), kgo.TryCommit)); err != nil {
			t.Fatal(err)
		}
	}
	s.awaitCommitted("orders", 4)
	s.contains(s.get("/topics/orders/0/1?to=next", 200), "offset 2", "second")
	s.contains(s.get("/topics/orders/0/1?to=previous", 200), "offset 0", "first")
	s.contains(s.get("/topics/orders/0/1", 404), "There is no record at offset 1")
	s.contains(s.get("/topics/orders/0/3?to=next", 200), "offset 2", "There is no further record", "second")
}
