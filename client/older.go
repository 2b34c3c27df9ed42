package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
)

// Older says where the older records of a topic lie. Only topics in a branch have it, and those of
// a broker that has started on the data of Apache Kafka. Each broker has its own such files, so
// Records and Here count their records once for each replica.
type Older struct {
	Source  string `json:"source"`  // the addresses of the other cluster, or the files of Kafka
	Records int64  `json:"records"` // how many older records clients can read
	Here    int64  `json:"here"`    // the records that the broker has copied
	// Unknown are the brokers with replicas whose records are not counted, because they did not
	// respond, separated by commas.
	Unknown string `json:"unknownBrokers,omitempty"`
}

// olderTimeout limits the wait for the counts of one broker.
const olderTimeout = 5 * time.Second

// String returns the source, and how much of it is copied.
func (o Older) String() string {
	if o.Unknown != "" {
		return fmt.Sprintf("from %s, unknown on broker %s", o.Source, o.Unknown)
	}
	if o.Records == 0 {
		return "from " + o.Source
	}
	return fmt.Sprintf("from %s, %d%% copied", o.Source, o.Here*100/o.Records)
}

// OlderRecords returns which of the topics have older records in another cluster. It finds none if
// the brokers do not answer, or if the user may not see the settings of topics.
func (c *Client) OlderRecords(ctx context.Context, topics []string) map[string]Older {
	if len(topics) == 0 {
		return map[string]Older{}
	}
	found, err := describeOlder(ctx, c.Client, topics)
	if err != nil {
		return map[string]Older{}
	}
	q := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		if o, ok := found[name]; !ok || o.Source == protocol.KafkaFilesSource {
			q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	if len(q.Topics) == 0 {
		return found
	}
	if m, err := q.RequestWith(ctx, c.Client); err == nil {
		c.sumKafkaFiles(ctx, m, found)
	}
	return found
}

// sumKafkaFiles replaces the counts of one broker by the sums of all brokers with replicas.
func (c *Client) sumKafkaFiles(ctx context.Context, m *kmsg.MetadataResponse, found map[string]Older) {
	hosted := map[int32][]string{}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if names := hosted[id]; t.Topic != nil && (names == nil || names[len(names)-1] != *t.Topic) {
					hosted[id] = append(names, *t.Topic)
				}
			}
		}
	}
	if len(m.Brokers) == 1 && len(hosted) == 1 && hosted[m.Brokers[0].NodeID] != nil {
		return
	}
	ctx, cancel := c.WithTimeout(ctx, olderTimeout)
	defer cancel()
	ids := slices.Sorted(maps.Keys(hosted))
	shares := make([]map[string]Older, len(ids)) // nil without a response
	var asking sync.WaitGroup
	for i, id := range ids {
		if slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id }) {
			asking.Go(func() { shares[i], _ = describeOlder(ctx, c.Client.Broker(int(id)), hosted[id]) })
		}
	}
	asking.Wait()
	sums := map[string]Older{}
	for i, id := range ids {
		for _, name := range hosted[id] {
			sum, share := sums[name], shares[i][name]
			if shares[i] == nil {
				sum.Unknown = strings.TrimPrefix(fmt.Sprint(sum.Unknown, ",", id), ",")
			}
			sum.Source = cmp.Or(sum.Source, share.Source)
			sum.Records += share.Records
			sum.Here += share.Here
			sums[name] = sum
		}
	}
	for name, sum := range sums {
		if sum.Source = cmp.Or(sum.Source, found[name].Source); sum.Source != "" {
			found[name] = sum
		}
	}
}

// describeOlder returns what one broker knows of the older records of topics.
func describeOlder(ctx context.Context, from kmsg.Requestor, topics []string) (map[string]Older, error) {
	q := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType = kmsg.ConfigResourceTypeTopic
		r.ResourceName = name
		r.ConfigNames = []string{config.BranchSource, config.BranchRecords, config.BranchRecordsHere}
		q.Resources = append(q.Resources, r)
	}
	resp, err := q.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	found := map[string]Older{}
	for _, r := range resp.Resources {
		values := map[string]string{}
		for _, s := range r.Configs {
			if s.Value != nil {
				values[s.Name] = *s.Value
			}
		}
		if values[config.BranchSource] == "" {
			continue
		}
		o := Older{Source: values[config.BranchSource]}
		o.Records, _ = strconv.ParseInt(values[config.BranchRecords], 10, 64)
		o.Here, _ = strconv.ParseInt(values[config.BranchRecordsHere], 10, 64)
		found[r.ResourceName] = o
	}
	return found, nil
}
