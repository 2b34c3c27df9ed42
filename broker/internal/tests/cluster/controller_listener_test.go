package cluster_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

// startController starts a node that is only a controller, and returns the address of its listener.
// Its settings name it by another host than clients are to use.
func startController(t *testing.T) string {
	t.Helper()
	return testbed.StartAtKnownPort(t, func(address string) []string {
		return []string{
			"node.id=3000", "process.roles=controller", "controller.listener.names=CONTROLLER", "listeners=CONTROLLER://" + address,
			"controller.quorum.voters=3000@" + address, "advertised.listeners=CONTROLLER://" + strings.Replace(address, "127.0.0.1", "controller.example", 1),
		}
	})
}

// A controller's listener answers as Kafka's does: with the hosts of advertised.listeners, and
// without directory ids for the voters of controller.quorum.voters.
func TestControllerListener(t *testing.T) {
	at := startController(t)
	cluster := kmsg.NewPtrDescribeClusterRequest()
	cluster.Version, cluster.EndpointType = 2, 2
	r := testbed.AskAddress[*kmsg.DescribeClusterResponse](t, at, cluster)
	if len(r.Brokers) != 1 || r.Brokers[0].NodeID != 3000 || r.Brokers[0].Host != "controller.example" || r.ControllerID != 3000 {
		t.Errorf("DescribeCluster: %+v, want node 3000 at controller.example", r)
	}

	quorum := kmsg.NewPtrDescribeQuorumRequest()
	quorum.Version = 2
	quorum.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	q := testbed.AskAddress[*kmsg.DescribeQuorumResponse](t, at, quorum)
	if q.ErrorMessage == nil || *q.ErrorMessage != "" || len(q.Topics) != 1 {
		t.Fatalf("DescribeQuorum: %+v, want an empty message and one topic", q)
	}
	p := q.Topics[0].Partitions[0]
	if p.ErrorMessage == nil || *p.ErrorMessage != "" || len(p.CurrentVoters) != 1 || p.CurrentVoters[0].ReplicaDirectoryID != [16]byte{} {
		t.Errorf("DescribeQuorum: %+v, want an empty message and one voter without a directory id", p)
	}
}

// The settings of a node that is only a controller are those of a BROKER resource with its id.
func TestControllerSettings(t *testing.T) {
	at := startController(t)
	value := "123456"
	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Version = 1
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "3000",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Value: &value}}}}
	if r := testbed.AskAddress[*kmsg.IncrementalAlterConfigsResponse](t, at, alter).Resources[0]; r.ErrorCode != 0 {
		t.Fatalf("IncrementalAlterConfigs of node 3000: %v", protocol.Code(r.ErrorCode))
	}
	describe := kmsg.NewPtrDescribeConfigsRequest()
	describe.Version = 4
	describe.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "3000", ConfigNames: []string{"log.retention.ms"}}}
	r := testbed.AskAddress[*kmsg.DescribeConfigsResponse](t, at, describe).Resources[0]
	if r.ErrorCode != 0 || len(r.Configs) != 1 || r.Configs[0].Value == nil || *r.Configs[0].Value != value {
		t.Errorf("DescribeConfigs of node 3000: %+v, want log.retention.ms=%s", r, value)
	}
	alter.Resources[0].ResourceName = "7"
	if r := testbed.AskAddress[*kmsg.IncrementalAlterConfigsResponse](t, at, alter).Resources[0]; protocol.Code(r.ErrorCode) != protocol.BrokerIDNotRegistered {
		t.Errorf("IncrementalAlterConfigs of an unknown node: %v, want BROKER_ID_NOT_REGISTERED", protocol.Code(r.ErrorCode))
	}
}
