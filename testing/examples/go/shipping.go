package shipping

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Shipment has the item of an order, and the amount of its payment.
type Shipment struct {
	Item   *string `json:"item"`
	Amount *int    `json:"amount"`
}

// Run processes records until the context ends or a write fails. The map pending stands in for a database of
// incomplete orders: their records are committed, so it must outlive the service.
func Run(ctx context.Context, brokers []string, pending map[string]Shipment) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup("shipping"),
		kgo.ConsumeTopics("orders", "payments"))
	if err != nil {
		return err
	}
	defer client.Close()
	// franz-go commits a poll's records only after the next poll has begun, also in Close. So the service must
	// not poll again after a record that it has not processed.
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			log.Printf("shipping: %v", err)
		}
		for _, record := range fetches.Records() {
			if err := handle(ctx, client, pending, record); err != nil && ctx.Err() == nil {
				return fmt.Errorf("cannot write the result for order %s: %w", record.Key, err)
			}
		}
	}
	return nil
}

// handle processes an order or a payment. If a write fails, pending is as before, ready for the redelivery.
func handle(ctx context.Context, client *kgo.Client, pending map[string]Shipment, record *kgo.Record) error {
	id := string(record.Key)
	s, err := merge(pending[id], record)
	if err != nil {
		headers := []kgo.RecordHeader{{Key: "error", Value: []byte(err.Error())}}
		dead := &kgo.Record{Topic: "shipping.DLT", Key: record.Key, Value: record.Value, Headers: headers}
		return client.ProduceSync(ctx, dead).FirstErr()
	}
	if s.Item == nil || s.Amount == nil {
		pending[id] = s
		return nil
	}
	value, _ := json.Marshal(s) // a string and a number cannot fail
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "shipments", Key: record.Key, Value: value}).FirstErr(); err != nil {
		return err
	}
	delete(pending, id)
	return nil
}

// merge adds an order's item or a payment's amount to a copy of a shipment.
func merge(s Shipment, record *kgo.Record) (Shipment, error) {
	var event Shipment // decoding into s would write through the pointers that it shares with the original
	err := json.Unmarshal(record.Value, &event)
	switch {
	case err != nil:
	case record.Topic == "orders" && event.Item != nil:
		s.Item = event.Item
	case record.Topic == "payments" && event.Amount != nil:
		s.Amount = event.Amount
	default:
		err = errors.New("an order needs an item, and a payment an amount")
	}
	return s, err
}
