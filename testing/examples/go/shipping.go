package shipping

import (
	"context"
	"encoding/json"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"
)

// shipment has the item of an order, and the amount of its payment.
type shipment struct {
	Item   *string `json:"item"`
	Amount *int    `json:"amount"`
}

// Run processes records until the context ends.
func Run(ctx context.Context, brokers []string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup("shipping"),
		kgo.ConsumeTopics("orders", "payments"))
	if err != nil {
		return err
	}
	defer client.Close()
	pending := map[string]shipment{} // a real service keeps this in a database
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			log.Printf("shipping: %v", err)
		}
		for _, record := range fetches.Records() {
			results := handle(pending, record)
			if err := client.ProduceSync(ctx, results...).FirstErr(); err != nil && ctx.Err() == nil {
				return fmt.Errorf("cannot write the result for order %s: %w", record.Key, err)
			}
		}
	}
	return nil
}

// handle returns the records to write for an order or a payment.
func handle(pending map[string]shipment, record *kgo.Record) []*kgo.Record {
	id := string(record.Key)
	s := pending[id]
	if err := json.Unmarshal(record.Value, &s); err != nil {
		headers := []kgo.RecordHeader{{Key: "error", Value: []byte(err.Error())}}
		return []*kgo.Record{{Topic: "shipping.DLT", Key: record.Key, Value: record.Value, Headers: headers}}
	}
	if s.Item == nil || s.Amount == nil {
		pending[id] = s
		return nil
	}
	delete(pending, id)
	value, _ := json.Marshal(s) // a string and a number cannot fail
	return []*kgo.Record{{Topic: "shipments", Key: record.Key, Value: value}}
}
