package broker_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The segment is rolled, uploaded and deleted locally by the time of its write. Without tiered storage,
// the local copy is the only one, so its timestamp counts.
func TestFutureTimestampDoesNotStopLocalRetention(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, _ := startCluster(t, 1, quickStart(t.TempDir())...)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Broker(1).Addr()), kgo.MetadataMinAge(10*time.Millisecond))
	must(client, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": new("1")}, "local"))
	must(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{
		"remote.storage.enable": new("true"), "local.retention.ms": new("200"), "remote.copy.lag.ms": new("100"),
	}, "tiered"))
	for _, topic := range []string{"local", "tiered"} {
		must(client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Timestamp: time.Now().Add(50 * time.Minute)}).First())
	}
	eventually(t, "the local segment is deleted", func() bool {
		starts, err := admin.ListLocalLogStartOffsets(t.Context(), "tiered")
		return err == nil && starts["tiered"][0].Offset == 1
	})
	x := newClusterClient(t, c)
	for _, topic := range []string{"local", "tiered"} {
		if missing := x.readOrFail(t, topic); len(missing) > 0 {
			t.Errorf("topic %s lacks the records %v", topic, missing)
		}
	}
}
