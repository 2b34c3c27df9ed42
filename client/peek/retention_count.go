package peek

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
)

// countTimeout limits each step of CountLosses, because a plan must also appear while a broker is offline.
const countTimeout = 3 * time.Second

// CountLosses counts up to how many of the existing records each topic loses. Brokers delete only whole segments,
// so it is often fewer. sizes has the bytes of the replicas for which they are known.
func (p *RetentionPlan) CountLosses(ctx context.Context, c *client.Client, sizes map[client.Replica]int64) {
	topics, byAge := kadm.TopicDetails{}, map[int64][]string{}
	for _, t := range p.Topics {
		if topics[t.Topic] = t.detail; t.ByAge {
			byAge[t.Ms] = append(byAge[t.Ms], t.Topic)
		}
	}
	listing, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	starts, ends, _ := c.FirstAndNext(listing, topics) // what is missing counts as unknown
	searching, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	kept := map[int64]kadm.ListedOffsets{}
	for ms, names := range byAge {
		oldest := max(0, time.Now().UnixMilli()-ms) // negative timestamps have other meanings
		kept[ms], _ = kadm.NewClient(c.Client).ListOffsetsAfterMilli(searching, oldest, names...)
	}
	for i := range p.Topics {
		t := &p.Topics[i]
		for _, d := range t.detail.Partitions {
			start, end := listed(starts, d), listed(ends, d)
			if start < 0 || end < 0 {
				t.Unknown++
				continue
			}
			if !t.mayLoseAll(d, sizes) {
				if first := listed(kept[t.Ms], d); !t.ByAge {
					end = start
				} else if first >= 0 {
					end = min(end, first)
				}
			}
			t.Records += max(0, end-start)
		}
	}
}

// mayLoseAll reports whether a partition can lose records of any age.
func (t *TopicLoss) mayLoseAll(d kadm.PartitionDetail, sizes map[client.Replica]int64) bool {
	leader := client.Replica{TopicPartition: client.TopicPartition{Topic: d.Topic, Partition: d.Partition}, Broker: d.Leader}
	size, isSized := sizes[leader]
	fits := isSized && !t.isTiered && size <= t.Bytes
	return t.ByCompaction || t.Remote || t.IsUnknown || t.BySize && !fits
}

// listed returns the offset of a partition, or -1.
func listed(all kadm.ListedOffsets, d kadm.PartitionDetail) int64 {
	if o, ok := all.Lookup(d.Topic, d.Partition); ok && o.Err == nil {
		return o.Offset
	}
	return -1
}
