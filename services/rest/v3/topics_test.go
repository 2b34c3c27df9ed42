package v3

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

// TestNewPartitions adds partitions in a cluster whose brokers do not learn of them at the same
// time. The answer has the new number.
func TestNewPartitions(t *testing.T) {
	c := brokertest.StartCluster(t, 3)
	url := serve(t, Config{Client: []kgo.Opt{kgo.SeedBrokers(c.Addrs()...)}})
	var clusters list[clusterResource]
	readJSON(t, "GET", url+"/v3/clusters", "", http.StatusOK, &clusters)
	topics := clusters.Data[0].Topics.Related
	readJSON(t, "POST", topics, `{"topic_name":"t"}`, http.StatusCreated, &topicResource{})
	testwait.For(t, c.Wait)
	for count := 2; count < 22; count++ {
		var changed topicResource
		readJSON(t, "PATCH", topics+"/t", fmt.Sprintf(`{"partitions_count":%d}`, count), http.StatusOK,
			&changed)
		if changed.Count != count {
			t.Fatalf("the answer has %d partitions, want %d", changed.Count, count)
		}
	}
}

func TestOffsetsOfPartition(t *testing.T) {
	url := recordsURL(t, newServer(t), "t")
	post(t, url, "{}{}{}")
	partition := url[:len(url)-len("records")] + "partitions/"
	var got offsetsResource
	readJSON(t, "GET", partition+"0/offset?offset_type=earliest_and_latest", "", http.StatusOK, &got)
	if got.Earliest != 0 || got.Latest != 3 || got.Kind != "KafkaPartitionWithOffsets" {
		t.Errorf("got %+v", got)
	}
	var refused apiError
	readJSON(t, "GET", partition+"0/offset?offset_type=latest", "", http.StatusBadRequest, &refused)
	readJSON(t, "GET", partition+"7/offset", "", http.StatusNotFound, &refused)
}
