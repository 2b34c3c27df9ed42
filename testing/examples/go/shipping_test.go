package shipping

import (
	"context"
	"testing"
	"time"

	weirtest "weir/testing/go"
)

// newBroker starts a broker with the service's topics, for this test only.
func newBroker(t *testing.T) *weirtest.Kafka {
	kafka := weirtest.Start(t, weirtest.Options{})
	for _, topic := range []string{"orders", "payments", "shipments", "shipping.DLT"} {
		kafka.CreateTopic(weirtest.Topic{Name: topic})
	}
	return kafka
}

// start runs the service until the test ends.
func start(t *testing.T, kafka *weirtest.Kafka, pending map[string]Shipment) {
	done := make(chan error, 1)
	go func() { done <- Run(t.Context(), kafka.Addrs(), pending) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Errorf("the service has failed: %v", err)
		}
	})
}

func record(key, value string) weirtest.NewRecord {
	return weirtest.NewRecord{Key: []byte(key), Value: []byte(value)}
}

// wantRecord waits for a topic's only record.
func wantRecord(t *testing.T, kafka *weirtest.Kafka, topic, key, value string) {
	t.Helper()
	got := kafka.Read(weirtest.Query{Topic: topic, Count: 1})
	if len(got) != 1 || string(got[0].Key) != key || string(got[0].Value) != value {
		t.Errorf("%s has %d records, beginning with %s: %s; want only %s: %s", topic, len(got), got[0].Key, got[0].Value, key, value)
	}
}

func TestPaidOrderShips(t *testing.T) {
	kafka := newBroker(t)
	start(t, kafka, map[string]Shipment{})
	kafka.Produce("orders", record("17", `{"item":"tea"}`))
	kafka.Produce("payments", record("17", `{"amount":5}`))

	wantRecord(t, kafka, "shipments", "17", `{"item":"tea","amount":5}`)
}

func TestBadRecordIsDeadLettered(t *testing.T) {
	kafka := newBroker(t)
	start(t, kafka, map[string]Shipment{})
	kafka.Produce("orders", record("18", "not JSON"))

	wantRecord(t, kafka, "shipping.DLT", "18", "not JSON")
	kafka.WaitCaughtUp("shipping")
	if got := kafka.Records("shipments"); len(got) != 0 {
		t.Errorf("got %d shipments, want none", len(got))
	}
}

func TestIncompleteRecordChangesNothing(t *testing.T) {
	kafka := newBroker(t)
	start(t, kafka, map[string]Shipment{"18": {Item: new("tea")}})
	kafka.Produce("orders", record("18", `{"amount":1}`))
	kafka.Produce("payments", record("18", "null"), record("18", "{}"), record("18", `{"item":"milk","amount":"five"}`))
	kafka.Read(weirtest.Query{Topic: "shipping.DLT", Count: 4})

	kafka.Produce("payments", record("18", `{"amount":5}`))
	wantRecord(t, kafka, "shipments", "18", `{"item":"tea","amount":5}`)
}

func TestOrderCannotPayForItself(t *testing.T) {
	kafka := newBroker(t)
	start(t, kafka, map[string]Shipment{})
	kafka.Produce("orders", record("19", `{"item":"tea","amount":1}`), record("20", "not JSON"))
	wantRecord(t, kafka, "shipping.DLT", "20", "not JSON") // so the service has processed order 19

	kafka.Produce("payments", record("19", `{"item":"milk","amount":5}`))
	wantRecord(t, kafka, "shipments", "19", `{"item":"tea","amount":5}`)
}

func TestRecordIsNotCommittedWithoutItsOutput(t *testing.T) {
	for _, c := range []struct{ topic, payment, output string }{
		{"shipments", `{"amount":5}`, `{"item":"tea","amount":5}`},
		{"shipping.DLT", "not JSON", "not JSON"},
	} {
		t.Run(c.topic, func(t *testing.T) {
			kafka, pending := newBroker(t), map[string]Shipment{"17": {Item: new("tea")}}
			kafka.Inject(weirtest.Fault{Keys: []string{"Produce"}, Topic: c.topic, Error: "TOPIC_AUTHORIZATION_FAILED"})
			kafka.Produce("payments", record("17", c.payment))

			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			if err := Run(ctx, kafka.Addrs(), pending); err == nil {
				t.Error("the service has ignored a failed write")
			}
			var group struct{ Partitions []struct{ Committed int64 } }
			kafka.Do("groups/describe", weirtest.Fields{"group": "shipping"}, &group)
			for _, partition := range group.Partitions {
				if partition.Committed > 0 {
					t.Fatal("the service has committed the payment")
				}
			}

			start(t, kafka, pending)
			wantRecord(t, kafka, c.topic, "17", c.output)
		})
	}
}
