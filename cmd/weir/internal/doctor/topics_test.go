package doctor

import (
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// create makes a topic with one partition, whose only replica is on a broker.
func create(t *testing.T, server, name string, on int32) {
	t.Helper()
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Version = 7
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = name
	topic.NumPartitions = -1
	topic.ReplicationFactor = -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: []int32{on}}}
	q.Topics, q.TimeoutMillis = append(q.Topics, topic), 60_000
	if r := sendRequest(t, server, q).(*kmsg.CreateTopicsResponse).Topics[0]; r.ErrorCode != 0 {
		t.Fatal(protocol.Code(r.ErrorCode))
	}
}

// awaitNoLeader waits until a broker knows that a topic with one partition has no leader.
func awaitNoLeader(t *testing.T, server, name string) {
	t.Helper()
	q := kmsg.NewPtrMetadataRequest()
	q.Version = 7
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	for range 3000 {
		topics := sendRequest(t, server, q).(*kmsg.MetadataResponse).Topics
		if len(topics) == 1 && len(topics[0].Partitions) == 1 && topics[0].Partitions[0].Leader < 0 {
			return
		}
		<-time.After(20 * time.Millisecond)
	}
	t.Fatalf("topic %s still has a leader", name)
}

func TestTopics(t *testing.T) {
	c := brokertest.StartCluster(t, 2, brokertest.Set("auto.create.topics.enable", "false"))
	first := c.Broker(1).Addr()
	create(t, first, "orders", 2)
	testwait.For(t, c.Wait)
	v := view{names: map[string]string{"localhost": "127.0.0.1"}, ports: map[string]string{}}
	for _, a := range c.Addrs() {
		v.ports[a] = a
	}
	host, port, err := net.SplitHostPort(first)
	if err != nil {
		t.Fatal(err)
	}
	server, err := ParseAddress(net.JoinHostPort(host, port))
	if err != nil {
		t.Fatal(err)
	}
	setup{view: v, server: server, topic: "order", want: TopicMissing, change: "kafka-topics --create"}.check(t)
	if f := Examine(t.Context(), v.network(), Client{}, server, time.Minute, func(*Contact) {}); len(Diagnose(&f)) > 0 {
		t.Errorf("a cluster without faults has problems: %+v", Diagnose(&f))
	}
	if err := c.Stop(2); err != nil {
		t.Fatal(err)
	}
	awaitNoLeader(t, first, "orders")
	setup{view: v, server: server, topic: "orders", want: TopicLeaderless, change: "Restart broker 2"}.check(t)
	setup{view: v, server: server, want: TopicLeaderless, change: "Restart broker 2"}.check(t)
}

func TestReleases(t *testing.T) {
	// Weir itself also serves clients that are too old for Kafka 4.
	v := home(brokertest.Start(t, brokertest.Set("emulate.version", "4.4"),
		brokertest.Set("advertised.listeners", "PLAINTEXT://localhost:9092")).Addr())
	setup{view: v, release: "0.9.0", want: ClientTooOld, change: "Kafka 0.11.0 or newer"}.check(t)
	for _, release := range []string{"2.1", "4.4"} {
		f := Examine(t.Context(), v.network(), Client{Release: release}, Address{"localhost", 9092}, time.Minute,
			func(*Contact) {})
		if got := Diagnose(&f); len(got) > 0 {
			t.Errorf("clients of Kafka %s: %+v", release, got)
		}
		for key, r := range f.Bootstrap.APIs { // as Kafka 0.10 served them
			f.Bootstrap.APIs[key] = Range{0, min(r.Max, 1)}
		}
		if got := Diagnose(&f); (len(got) == 1 && got[0].Cause == BrokerTooOld) != (release == "4.4") {
			t.Errorf("clients of Kafka %s and an old broker: %+v", release, got)
		}
	}
	if err := CheckRelease("4.44"); err == nil {
		t.Error("an unknown release is accepted")
	}
}
