package file

import (
	"io"
	"testing"

	"weir/broker/brokertest"
	"weir/client"
)

// A proxy hides the producers of the topics that it hides, and passes on each broker's list.
func TestWritersAreFiltered(t *testing.T) {
	t.Parallel()
	writers := func(f filtered) (topics string, _ error) {
		c := must(client.NewService(client.Properties{"bootstrap.servers": f.proxy.Addr()}, "test", io.Discard))
		defer c.Close()
		all, _, err := c.Writers(t.Context())
		for _, w := range all {
			topics += w.Topic
		}
		return topics, err
	}
	b := brokertest.Start(t)
	for _, topic := range []string{"t.a", "b"} {
		brokertest.Control(t, b).Produce(topic, brokertest.NewRecord{})
	}
	for filter, want := range map[string]string{tenantT: "a", accessEntry("{topics: [b]}"): "t.a"} {
		if got, err := writers(startFiltered(t, b.Addr(), filter)); got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", filter, got, err, want)
		}
	}
	cluster := brokertest.StartCluster(t, 2)
	brokertest.Control(t, cluster).CreateTopic(brokertest.Topic{Name: "a", Partitions: 2})
	brokertest.Control(t, cluster).Produce("a", brokertest.NewRecord{Partition: new(int32(0))}, brokertest.NewRecord{Partition: new(int32(1))})
	if got, err := writers(startFiltered(t, cluster.Addrs()[0])); got != "aa" || err != nil {
		t.Errorf("a cluster behind one address: got %q, %v, want the producer on each broker", got, err)
	}
}
