package console

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The page says who reads and writes a topic, and what its records consist of.
func TestUsage(t *testing.T) {
	s := start(t)
	s.create("orders", 2)
	s.contains(s.get("/topics/orders/usage", 200), "No group has committed", "On all brokers", "Offsets 0")
	c, err := kgo.NewClient(kgo.SeedBrokers(s.brokers()...), kgo.TransactionalID("shop<b>"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	record := &kgo.Record{Topic: "orders", Key: []byte("ada"), Value: []byte("12345678901234567")}
	if err := c.ProduceSync(t.Context(), record).FirstErr(); err != nil {
		t.Fatal(err)
	}
	s.contains(s.get("/topics/orders/usage", 200), "shop<b> open transaction")
	if err := c.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	s.awaitCommitted("orders", 2)
	_, err = s.admin.CommitOffsets(t.Context(), "billing", kadm.Offsets{"orders": {0: {Topic: "orders"}}})
	if err != nil {
		t.Fatal(err)
	}
	page := s.get("/topics/orders/usage?sort=-lag&producers=last", 200)
	s.contains(page, "billing Empty 2 unknown", "shop<b>", "Offsets 2", "retention.ms is 7 days.",
		"The newest 1 record consists of 85 % values, 15 % keys and 0 % headers.", "has 20 B.", "ada 1 20 B")
	s.lacks(page, "open transaction")
}
