package v3

import (
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestReassignment describes a partition that moves. A test cannot stop a real one half-way.
func TestReassignment(t *testing.T) {
	r := httptest.NewRequest("GET", "/", nil)
	r.SetPathValue("cluster", "c")
	p := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
	p.Partition = 1
	p.Replicas = []int32{1, 2, 3}
	p.AddingReplicas = []int32{2, 3}
	got := string(encodeJSONText(describeReassignment(&request{Request: r, base: "http://h"}, "t",
		&p)))
	const want = `{"kind":"KafkaReassignment","metadata":{` +
		`"self":"http://h/v3/clusters/c/topics/t/partitions/1/reassignment",` +
		`"resource_name":"crn:///kafka=c/topic=t/partition=1/reassignment"},` +
		`"cluster_id":"c","topic_name":"t","partition_id":1,` +
		`"adding_replicas":[2,3],"removing_replicas":[],` +
		`"replicas":{"related":"http://h/v3/clusters/c/topics/t/partitions/1/replicas"}}`
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// TestLinkToAnyName makes links to names that have special characters.
func TestLinkToAnyName(t *testing.T) {
	q := &request{base: "http://h"}
	if got := q.link("c", "consumer-groups", "a b/ü?"); got !=
		"http://h/v3/clusters/c/consumer-groups/a%20b%2F%C3%BC%3F" {
		t.Errorf("got %s", got)
	}
}
