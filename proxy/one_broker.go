package proxy

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/text/lazyregexp"
)

// Before version 2.10, librdkafka takes brokers with the same address for one broker, which has the id that it
// has seen last. It then finds no leader for the partitions of the others. So if all brokers share one address,
// the proxy shows it a single broker that leads all partitions and coordinates all groups. That works with every
// version, but one connection then carries the requests for all brokers.

var (
	// Bindings append librdkafka's version to their own, as in 2.8.0-rdkafka-2.8.0 or v2.4.0-librdkafka-v2.3.0.
	appendedVersion = lazyregexp.New(`rdkafka-v?(\d{1,4})\.(\d{1,4})\.`)
	leadingVersion  = lazyregexp.New(`^v?(\d{1,4})\.(\d{1,4})\.`)
)

// needsOneBroker reports whether a client is librdkafka, in any binding, and may be older than 2.10. Its default
// client id reveals it if the application has replaced the software's name, or the request is too old for one.
func needsOneBroker(q *kmsg.ApiVersionsRequest, clientID string) bool {
	name, text := strings.ToLower(q.ClientSoftwareName), strings.ToLower(q.ClientSoftwareVersion)
	var version []string
	switch appended := appendedVersion().FindAllStringSubmatch(text, -1); {
	case len(appended) > 0:
		version = appended[len(appended)-1]
	case name == "librdkafka", name == "confluent-kafka-go", name == "confluent-kafka-dotnet": // they report librdkafka's
		version = leadingVersion().FindStringSubmatch(text)
	case !strings.Contains(name+" "+text, "rdkafka") && !strings.HasPrefix(name, "confluent-kafka") && clientID != "rdkafka":
		return false
	}
	if version == nil {
		return true
	}
	major, _ := strconv.Atoi(version[1]) // the expressions match only digits
	minor, _ := strconv.Atoi(version[2])
	return major < 2 || major == 2 && minor < 10
}

// The newest request versions of KafkaJS, which uses them with Kafka 2.0 and later.
const kafkaJSApiVersions, kafkaJSMetadata = 2, 6

// recognizeKafkaJS shows one broker to KafkaJS. It takes all brokers at its bootstrap address for one, sends
// only the records for the last of them, and reports success for all. It has no software name, applications
// set its client id, and it omits ApiVersions when it reconnects, so only its versions reveal it. The few other
// clients with the same versions also work with one broker.
func (c *conn) recognizeKafkaJS(req kmsg.Request) {
	if q, ok := req.(*kmsg.MetadataRequest); ok && q.Version == kafkaJSMetadata && !c.isNotKafkaJS {
		c.seesOneBroker.Store(true)
	}
}

// showOneBroker changes a response for a client that can see only one broker.
func (c *conn) showOneBroker(resp kmsg.Response) {
	id := c.cluster.lowestBroker()
	switch r := resp.(type) {
	case *kmsg.MetadataResponse:
		r.Brokers = r.Brokers[:min(1, len(r.Brokers))]
		for i := range r.Brokers {
			r.Brokers[i].NodeID = id // the address is that of all brokers
		}
		r.ControllerID = min(r.ControllerID, id)
		for i := range r.Topics {
			partitions := r.Topics[i].Partitions
			for j := range partitions {
				partitions[j].Leader = min(partitions[j].Leader, id) // -1 stands for no leader
			}
		}
	case *kmsg.FindCoordinatorResponse:
		r.NodeID = min(r.NodeID, id)
		for i := range r.Coordinators {
			r.Coordinators[i].NodeID = min(r.Coordinators[i].NodeID, id)
		}
	case *kmsg.ProduceResponse: // without leader hints, the client asks for metadata
		r.Brokers = nil
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				r.Topics[i].Partitions[j].CurrentLeader = kmsg.NewProduceResponseTopicPartitionCurrentLeader()
			}
		}
	case *kmsg.FetchResponse:
		r.Brokers = nil
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				r.Topics[i].Partitions[j].CurrentLeader = kmsg.NewFetchResponseTopicPartitionCurrentLeader()
			}
		}
	}
}

// lowestBroker returns the lowest id of the known brokers, or 0 if the proxy knows no broker.
func (c *cluster) lowestBroker() int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	lowest := int32(-1)
	for id := range c.brokers {
		if lowest < 0 || id < lowest {
			lowest = id
		}
	}
	return max(lowest, 0)
}
