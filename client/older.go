package client

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
)

// Older says where the older records of a topic lie. Only topics in a branch have it, and those of
// a broker that has started on the data of Apache Kafka.
type Older struct {
	Source  string `json:"source"`  // the addresses of the other cluster, or the files of Kafka
	Records int64  `json:"records"` // how many older records clients can read
	Here    int64  `json:"here"`    // the records that the broker has copied
}

// String returns the source, and how much of it is here.
func (o Older) String() string {
	if o.Records == 0 {
		return "from " + o.Source
	}
	return fmt.Sprintf("from %s, %d%% here", o.Source, o.Here*100/o.Records)
}

// OlderRecords returns which of the topics have older records in another cluster. It finds none if
// the brokers do not answer, or if the user may not see the settings of topics.
func (c *Client) OlderRecords(ctx context.Context, topics []string) map[string]Older {
	found := map[string]Older{}
	if len(topics) == 0 {
		return found
	}
	q := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics {
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType = kmsg.ConfigResourceTypeTopic
		r.ResourceName = name
		r.ConfigNames = []string{config.BranchSource, config.BranchRecords, config.BranchRecordsHere}
		q.Resources = append(q.Resources, r)
	}
	resp, err := c.Client.Request(ctx, q)
	if err != nil {
		return found
	}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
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
	return found
}
