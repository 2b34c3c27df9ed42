package shipping

import (
	"testing"

	weirtest "weir/testing/go"
)

// start runs a broker and the service until the test ends.
func start(t *testing.T) *weirtest.Kafka {
	kafka := weirtest.Start(t, weirtest.Options{})
	for _, topic := range []string{"orders", "payments", "shipments", "shipping.DLT"} {
		kafka.CreateTopic(weirtest.Topic{Name: topic})
	}
	done := make(chan error, 1)
	go func() { done <- Run(t.Context(), kafka.Addrs()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Errorf("the service has failed: %v", err)
		}
	})
	return kafka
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
	kafka := start(t)
	kafka.Produce("orders", record("17", `{"item":"tea"}`))
	kafka.Produce("payments", record("17", `{"amount":5}`))

	wantRecord(t, kafka, "shipments", "17", `{"item":"tea","amount":5}`)
}

func TestBadRecordIsDeadLettered(t *testing.T) {
	kafka := start(t)
	kafka.Produce("orders", record("18", "not JSON"))

	wantRecord(t, kafka, "shipping.DLT", "18", "not JSON")
	kafka.WaitCaughtUp("shipping")
	if got := kafka.Records("shipments"); len(got) != 0 {
		t.Errorf("got %d shipments, want none", len(got))
	}
}
