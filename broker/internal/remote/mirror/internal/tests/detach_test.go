package tests_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/config"
)

// Polls of the source in quick succession must not take the gap between two records for the end.
func TestDetachWaitsForSlowProducer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := brokertest.NewNetwork(t)
		old := brokertest.Start(t, brokertest.WithNetwork(network))
		there := client(t, []string{old.Addr()}, kgo.Dialer(network.Dial), kgo.AllowAutoTopicCreation())
		produce := func(topic string) {
			if err := there.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		produce("busy")
		produce("other")
		moved := brokertest.Start(t, brokertest.WithNetwork(network), brokertest.Set(config.Follow, old.Addr()))
		here := client(t, []string{moved.Addr()}, kgo.Dialer(network.Dial))
		<-time.After(5 * time.Second)
		for _, topic := range []string{"busy", "other"} { // each change asks for a poll
			if err := setState(t.Context(), here, topic, config.Detaching); err != nil {
				t.Fatal(err)
			}
			<-time.After(200 * time.Millisecond)
		}
		produce("busy")
		if got, err := state(t.Context(), here, "busy"); err != nil || got != config.Detaching {
			t.Fatalf("the state of the topic that still gets records is %q (%v)", got, err)
		}
		detach(t, here, "busy")
		readAll(t, []string{moved.Addr()}, "busy", 0, 2, kgo.Dialer(network.Dial))
	})
}
