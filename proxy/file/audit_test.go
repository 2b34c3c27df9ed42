package file

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/proxy/filter/audit"
	"weir/security/connect"
)

// Without options, the lines have the topics that are written and read, and the brokers' results.
func TestAuditFilterNamesTopicsAndResults(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"mode: single", "base-port: -1"} {
		log := filepath.Join(t.TempDir(), "audit.log")
		broker := brokertest.Start(t).Addr()
		direct := startFiltered(t, broker)
		for _, topic := range []string{"a", "b"} {
			direct.create(topic)
			direct.produce(topic)
		}
		nc := must(net.Dial("tcp", startFile(t, fmt.Sprintf(
			"clusters: [{upstream: ['%s'], listen: '127.0.0.1:0', %s, filters: [{audit: {file: '%s'}}]}]", broker, mode, log))))
		defer nc.Close()
		send := connect.Requests(nc, "test")
		produce := &kmsg.ProduceRequest{Version: 7, Acks: 1, TimeoutMillis: 60_000}
		fetch := &kmsg.FetchRequest{Version: 11, ReplicaID: -1, SessionEpoch: -1, MaxBytes: 1 << 20}
		for _, topic := range []string{"a", "b"} {
			// The second topic is invalid: its partition does not exist.
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.PartitionMaxBytes = int32(len(fetch.Topics)), 1<<20
			fetch.Topics = append(fetch.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}})
			produce.Topics = append(produce.Topics, kmsg.ProduceRequestTopic{Topic: topic,
				Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Partition}}})
		}
		must(send(&kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "c", NumPartitions: 1, ReplicationFactor: 1}, {Topic: "a", NumPartitions: 1, ReplicationFactor: 1}}}))
		fetched := must(send(fetch)).(*kmsg.FetchResponse).Topics
		must(send(fetch))
		fetch.Topics = fetch.Topics[:1]
		must(send(fetch))
		records := fetched[slices.IndexFunc(fetched, func(t kmsg.FetchResponseTopic) bool { return t.Topic == "a" })].Partitions[0].RecordBatches
		for i := range produce.Topics {
			produce.Topics[i].Partitions[0].Records = records
		}
		must(send(produce))
		produce.Topics = produce.Topics[:1]
		must(send(produce))

		const unknown = "UNKNOWN_TOPIC_OR_PARTITION map[b:UNKNOWN_TOPIC_OR_PARTITION]"
		want := []string{
			"CreateTopics [c a] TOPIC_ALREADY_EXISTS map[a:TOPIC_ALREADY_EXISTS]",
			"Fetch [a b] " + unknown, "Fetch [b] " + unknown, "Fetch []  map[]",
			"Produce [a b] " + unknown, "Produce [a] ok map[]",
		}
		var text string
		testwait.Condition(t, "all lines are written", func() bool {
			text = string(must(os.ReadFile(log)))
			return strings.Count(text, "\n") >= len(want)
		})
		var got []string
		for line := range strings.Lines(text) {
			var l audit.Line
			if err := json.Unmarshal([]byte(line), &l); err != nil || l.MoreTopics {
				t.Fatalf("%s: %v", line, err)
			}
			got = append(got, fmt.Sprintf("%s %v %s %v", l.API, l.Topics, l.Result, l.Errors))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", mode, got, want)
		}
	}
}
