package proxy

import (
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// librdkafka knows only one broker at an address, and its requests still reach the right brokers.
func TestSingleForLibrdkafka(t *testing.T) {
	all := trio(t)
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	for _, version := range []string{"2.0.2", "1.0-librdkafka-2.0.2"} {
		c := dial(t, p.Addr())
		hello := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "python", ClientSoftwareVersion: version}
		if version == "2.0.2" {
			hello.ClientSoftwareName = "librdkafka"
		}
		c.ask(hello)
		got := c.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse)
		if len(got.Brokers) != 1 || got.Brokers[0].NodeID != 1 || got.ControllerID != 1 {
			t.Errorf("%+v", got)
		}
		for _, partition := range got.Topics[0].Partitions {
			if partition.Leader != 1 {
				t.Errorf("partition %d has leader %d", partition.Partition, partition.Leader)
			}
		}
		find := &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "g3"}
		if got := c.ask(find).(*kmsg.FindCoordinatorResponse); got.NodeID != 1 {
			t.Errorf("coordinator %d", got.NodeID)
		}
		if got := who(c.ask(produceTo(1, 4))); got != "1 4:2" {
			t.Error(got)
		}
	}
}

func TestSingleForKafkaJS(t *testing.T) {
	p, _ := start(t, Cluster{Single: true}, trio(t)[0].addr())
	for _, c := range []struct {
		name                  string
		apiVersions, metadata int16 // -1 for no request
		brokers               int
	}{
		{"KafkaJS", 2, 6, 1},
		{"KafkaJS after it has reconnected", -1, 6, 1},
		{"kafka-go", 0, 6, 3},
		{"Java 2.1", 2, 7, 3},
		{"sarama", -1, 7, 3},
	} {
		client := dial(t, p.Addr())
		if c.apiVersions >= 0 {
			client.ask(&kmsg.ApiVersionsRequest{Version: c.apiVersions})
		}
		if got := client.ask(&kmsg.MetadataRequest{Version: c.metadata}).(*kmsg.MetadataResponse); len(got.Brokers) != c.brokers {
			t.Errorf("%s sees %d brokers, want %d", c.name, len(got.Brokers), c.brokers)
		}
	}
}

func TestWhoNeedsOneBroker(t *testing.T) {
	for _, c := range []struct {
		name, version, clientID string
		want                    bool
	}{
		{"librdkafka", "2.0.2", "app", true},
		{"librdkafka", "1.9.2-RC3", "app", true},
		{"librdkafka", "2.10.0", "rdkafka", false},
		{"librdkafka", "3.0.0", "rdkafka", false},
		{"librdkafka", "unknown", "app", true},
		{"confluent-kafka-python", "2.8.0-rdkafka-2.8.0", "app", true},
		{"confluent-kafka-python", "2.8.0-rdkafka-2.10.1", "app", false},
		{"confluent-kafka-python", "2.12.0-rdkafka-2.6.1", "app", true},
		{"confluent-kafka-go", "2.3.0", "app", true},
		{"confluent-kafka-go", "2.11.0", "app", false},
		{"confluent-kafka-dotnet", "2.5.3", "app", true},
		{"confluent-kafka-dotnet", "2.10.0", "app", false},
		{"confluent-kafka-javascript", "1.3.0-librdkafka-2.10.0", "app", false},
		{"karafka", "v2.4.12-rdkafka-ruby-v0.17.6-librdkafka-v2.5.0", "app", true},
		{"karafka", "v2.5.1-rdkafka-ruby-v0.22.0-librdkafka-v2.11.1", "app", false},
		{"billing", "7.0.0", "rdkafka", true},
		{"", "", "rdkafka", true},
		{"", "", "sarama", false},
		{"apache-kafka-java", "2.8.0", "consumer-1", false},
	} {
		if got := needsOneBroker(&kmsg.ApiVersionsRequest{ClientSoftwareName: c.name, ClientSoftwareVersion: c.version}, c.clientID); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

// fetchFrom returns a Fetch for partitions of topic t. In a trio, only partition 0 is empty.
func fetchFrom(partitions ...int32) *kmsg.FetchRequest {
	q := version(kmsg.NewPtrFetchRequest(), 11)
	q.MaxWaitMillis, q.Topics = 500, []kmsg.FetchRequestTopic{{Topic: "t"}}
	for _, p := range partitions {
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, kmsg.FetchRequestTopicPartition{Partition: p})
	}
	return q
}

func TestSplitFetchDoesNotWaitAfterRecords(t *testing.T) {
	all := trio(t)
	var mu sync.Mutex
	var waits []int32
	isIdle := false
	for i, f := range all {
		answer := f.answer
		f.answer = func(h protocol.Header, req kmsg.Request) kmsg.Response {
			mu.Lock()
			defer mu.Unlock()
			q, isFetch := req.(*kmsg.FetchRequest)
			if isFetch && i == 0 {
				waits = append(waits, q.MaxWaitMillis)
			}
			if isFetch && isIdle {
				return coded(req, protocol.None)
			}
			return answer(h, req)
		}
	}
	p, _ := start(t, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	for i := range 10 {
		mu.Lock()
		isIdle = i >= 2
		mu.Unlock()
		c.ask(fetchFrom(0, 1))
	}
	if want := []int32{100, 0, 0, 4, 8, 16, 32, 64, 100, 100}; !slices.Equal(waits, want) {
		t.Errorf("the idle broker may wait %v ms, want %v", waits, want)
	}
}

func TestSilentBrokerHoldsNoOtherBack(t *testing.T) {
	all := trio(t)
	p, _ := startLogged(t, Config{DialTimeout: time.Second, refreshEvery: 300 * time.Millisecond}, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	c.ask(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "librdkafka", ClientSoftwareVersion: "2.0.2"})
	results := func(want string) func() bool {
		return func() bool { return who(c.ask(produceTo(1, 0, 1))) == want } // a busy machine can silence any broker
	}
	testwait.Condition(t, "both brokers respond", results("1 0:1 1:2"))
	all[1].stop(func(nc net.Conn) { _, _ = io.Copy(io.Discard, nc) })
	failed := fmt.Sprintf("1 0:1 1:%d", protocol.NetworkException)
	for range 3 {
		testwait.Condition(t, "only the silent broker's part fails", results(failed))
	}
	if p.clusters[0].checkNotSilent(2) == nil {
		t.Error("requests still wait for the silent broker")
	}
	all[1].stop(all[1].talk)
	testwait.Condition(t, "the broker is used again", results("1 0:1 1:2"))
}

// A request such as JoinGroup can take long at a healthy broker.
func TestSlowResponseIsAwaited(t *testing.T) {
	all := trio(t)
	got, let := hold(t, all[1], kmsg.Produce)
	p, _ := startLogged(t, Config{DialTimeout: time.Minute, refreshEvery: 300 * time.Millisecond}, Cluster{Single: true}, all[0].addr())
	c := dial(t, p.Addr())
	c.ask(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "librdkafka", ClientSoftwareVersion: "2.0.2"})
	if _, err := c.Write(requestFrame(produceTo(1, 1), 9, "")); err != nil {
		t.Fatal(err)
	}
	<-got
	<-p.clusters[0].probe(all[1].addr())
	before := len(all[1].requests())
	testwait.Condition(t, "the broker is probed again", func() bool { return len(all[1].requests()) > before })
	let <- struct{}{}
	if resp, err := c.answer(produceTo(1, 1), 9); err != nil || who(resp) != "1 1:2" {
		t.Errorf("got %v, error %v", resp, err)
	}
}
