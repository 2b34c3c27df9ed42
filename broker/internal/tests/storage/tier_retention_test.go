package storage_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/internal/tests/testbed"
)

// A rolled segment is uploaded and deleted locally by the time of its write. Without tiered storage,
// the local copy is the only one, so its timestamp counts.
func TestFutureTimestampDoesNotStopLocalRetention(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, _ := testbed.StartCluster(t, 1, quickStart(t.TempDir())...)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Broker(1).Addr()), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	must(client, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": new("1")}, "local"))
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{
		"remote.storage.enable": new("true"), "local.retention.ms": new("200"), "remote.copy.lag.ms": new("100"),
		"segment.bytes": new("1048576"),
	}, "tiered"))
	for _, topic := range []string{"local", "tiered", "tiered"} {
		r := &kgo.Record{Topic: topic, Value: make([]byte, 600<<10), Timestamp: time.Now().Add(50 * time.Minute)}
		must(client.ProduceSync(t.Context(), r).First())
	}
	testbed.Eventually(t, "the local segment is deleted", func() bool {
		starts, err := admin.ListLocalLogStartOffsets(t.Context(), "tiered")
		return err == nil && starts["tiered"][0].Offset == 1
	})
	x := testbed.NewClusterClient(t, c)
	for _, topic := range []string{"local", "tiered"} {
		if missing := readOrFail(t, x, topic); len(missing) > 0 {
			t.Errorf("topic %s lacks the records %v", topic, missing)
		}
	}
}
