package brokertest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

func TestOrdersExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := brokertest.NewNetwork(t)
		b := brokertest.Start(t, brokertest.WithNetwork(network))
		control := brokertest.Control(t, b)
		control.CreateTopic(brokertest.Topic{Name: "orders", Config: map[string]string{"retention.ms": "3600000"}})

		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.Dialer(network.Dial))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		order := &kgo.Record{Topic: "orders", Value: []byte("one espresso")}
		if err := client.ProduceSync(t.Context(), order).FirstErr(); err != nil {
			t.Fatal(err)
		}

		time.Sleep(59 * time.Minute)
		if n := len(control.Records("orders")); n != 1 {
			t.Errorf("%d orders after 59 minutes, want 1", n)
		}
		time.Sleep(7 * time.Minute) // retention runs every 5 minutes
		if n := len(control.Records("orders")); n != 0 {
			t.Errorf("%d orders after 66 minutes, want 0", n)
		}
	})
}
