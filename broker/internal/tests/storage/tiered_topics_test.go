package storage_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// The objects of a deleted topic are deleted at once, whichever broker had the topic.
func TestObjectsOfDeletedTopics(t *testing.T) {
	t.Parallel()
	bucket := startBucket(t, map[string]string{})
	c, _ := testbed.StartCluster(t, 3, bucket.settings()...)
	x := testbed.NewClusterClient(t, c)
	count := func() (n int) {
		bucket.mu.Lock()
		defer bucket.mu.Unlock()
		for key := range bucket.objects {
			if !strings.Contains(key, "/cluster-") {
				n++
			}
		}
		return n
	}
	for id := int32(1); id <= 3; id++ {
		topic := fmt.Sprint("on-", id)
		createTiered(t, x, topic, id)
		testbed.Eventually(t, "records are uploaded", func() bool {
			_ = x.Produce(id, topic, "value")
			return count() > 3
		})
		q := kmsg.NewPtrDeleteTopicsRequest()
		q.SetVersion(5)
		q.TimeoutMillis = 30_000
		q.TopicNames = []string{topic}
		r, err := x.Ask(1, q)
		if err != nil || r.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode != 0 {
			t.Fatal(r, err)
		}
		testbed.Eventually(t, "the objects are deleted", func() bool { return count() == 0 })
	}
}

// As in Kafka, a broker without tiered storage names the topics that use it.
func TestStartWithoutTieredStorage(t *testing.T) {
	bucket := startBucket(t, map[string]string{})
	dir := t.TempDir()
	b, err := testbed.StartNode(t, dir, bucket.settings()...)
	if err != nil {
		t.Fatal(err)
	}
	q := kmsg.NewPtrCreateTopicsRequest()
	q.SetVersion(7)
	on := "true"
	q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: 1, ReplicationFactor: 1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "remote.storage.enable", Value: &on}}}}
	if r := testbed.AskBroker[*kmsg.CreateTopicsResponse](t, b, q); r.Topics[0].ErrorCode != 0 {
		t.Fatal(protocol.Code(r.Topics[0].ErrorCode))
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	log := &testbed.Lines{}
	if b, err = testbed.StartLogged(t, dir, log); err != nil {
		t.Fatal(err)
	}
	b.Close()
	if text := strings.Join(log.Troubles(0), ""); !strings.Contains(text, "topic=orders") ||
		!strings.Contains(text, "remote.log.storage.system.enable=true") {
		t.Errorf("the log says %q", text)
	}
}

// As in Kafka, a controller needs no access to the store.
func TestControllerWithoutStore(t *testing.T) {
	testbed.StartAtKnownPort(t, func(address string) []string {
		return []string{
			"node.id=3000", "process.roles=controller", "controller.listener.names=CONTROLLER", "listeners=CONTROLLER://" + address,
			"controller.quorum.voters=3000@" + address, "remote.log.storage.system.enable=true",
		}
	})
}
