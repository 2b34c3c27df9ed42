package brokertest_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/report/findings"
	"weir/internal/report/partitioner"
)

func TestRecordsWrittenByHandDoNotBlameTheApplication(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("findings.stall.ms", "240"))
	write := func(topic, id string, k partitioner.Kind) {
		c := newClient(t, b.Addr(), kgo.ClientID(id), kgo.SoftwareNameAndVersion("weir", "1"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for i := range 10 {
			key := fmt.Append(nil, i)
			mustSucceed(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: key, Partition: k.Partition(key, 3)}).FirstErr())
		}
	}
	for _, id := range []string{"weir", findings.ConsoleClientID, "service"} {
		brokertest.Control(t, b).CreateTopic(brokertest.Topic{Name: id, Partitions: 3})
		write(id, "rdkafka", partitioner.Librdkafka)
		write(id, id, partitioner.Java)
	}
	view := viewFindings(t, b.Addr())
	view.await(true, "mixed-partitioners", `"service"`) // the earlier samples have been evaluated too
	view.await(false, "mixed-partitioners", `client "weir`)
}
