package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/internal/testkit/testdamage"
	"weir/internal/testkit/testwait"
)

func scrubAt(t *testing.T, addresses ...string) (text string, failure error) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(addresses...))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	result, err := scrubCluster(c, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if result.print(&out); result.Intact != (result.failure() == nil) {
		t.Errorf("intact is %v with the error %v", result.Intact, result.failure())
	}
	return out.String(), result.failure()
}

func TestClusterScrub(t *testing.T) {
	t.Parallel()
	dir, ctx := t.TempDir(), testwait.Context(t)
	c, err := broker.StartCluster(ctx, 3, broker.ClusterConfig{Dir: dir, Set: []string{
		"default.replication.factor=3", "fsync.enable=false",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(20*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for _, value := range []string{"first value", "second value", "third value"} {
		if err := producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	testdamage.Value(t, dir+"/2", "first value")
	if text, err := scrubAt(t, c.Addrs()...); err != nil || !strings.Contains(text, "broker 2: repaired: 1, damaged: 0") ||
		!strings.Contains(text, "repaired topic t, partition 0: offsets 0 to 0, from broker") {
		t.Errorf("got %v with\n%s", err, text)
	}
	address := c.Addrs()[0]
	if err := c.Stop(3); err != nil {
		t.Fatal(err)
	}
	if text, err := scrubAt(t, address); err == nil || !strings.Contains(text, "broker 3: not verified") {
		t.Errorf("got %v with\n%s", err, text)
	}
	testdamage.Value(t, dir, "second value")
	if text, err := scrubAt(t, address); err == nil || strings.Count(text, "damaged topic t, partition 0: offsets 1 to 1") != 2 {
		t.Errorf("got %v with\n%s", err, text)
	}
}

func TestClusterScrubNeedsPermission(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	if text, err := scrubAt(t, b.Addr()); err == nil || !strings.Contains(text, "lacks Alter on the cluster") {
		t.Errorf("got %v with\n%s", err, text)
	}
}
