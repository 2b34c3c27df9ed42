package rebalance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/report/permits"
	"weir/internal/text/cmdline"
)

// minISROf returns min.insync.replicas of the topics for which it can be read, and the first error.
func minISROf(ctx context.Context, c *client.Client, topics []string) (all map[string]int, err error) {
	all = map[string]int{}
	for d := range c.DescribeEach(ctx, client.TopicResource, topics) {
		if d.Err != nil && err == nil {
			err = fmt.Errorf("cannot read min.insync.replicas of topic %s, which needs DescribeConfigs on it: %w",
				d.Name, d.Err)
		}
		for _, e := range d.Entries {
			if e.Name == "min.insync.replicas" && e.Value != nil {
				all[d.Name], _ = strconv.Atoi(*e.Value)
			}
		}
	}
	return all, err
}

// readMinISR reads the configs that decide whether a repair is urgent.
func (l *Layout) readMinISR(ctx context.Context, c *client.Client) {
	var topics []string
	for name, t := range l.Metadata.Topics {
		for n, p := range t.Partitions {
			if len(p.ISR) >= 2 && len(p.ISR) < len(p.Replicas)-len(l.Running[keyOf(name, n)].Adding) {
				topics = append(topics, name)
				break
			}
		}
	}
	topics = slices.DeleteFunc(topics, func(t string) bool { return permits.LacksOnTopic(ctx, kmsg.ACLOperationDescribeConfigs, t) })
	l.minISR, _ = minISROf(ctx, c, topics) // without it, the lower disk limit applies
}

// setMinISR returns a suggested command. The caller that prints it adds the cluster.
func setMinISR(topic string, n int) string {
	return cmdline.Target{}.Command("configs", topic, "min.insync.replicas="+strconv.Itoa(n))
}

func checkMinISR(ctx context.Context, c *client.Client, topics []string, replicas int) error {
	all, err := minISROf(ctx, c, topics)
	for _, name := range topics {
		if all[name] > replicas {
			return fmt.Errorf("topic %s has min.insync.replicas=%d, so it needs at least as many replicas; "+
				"lower the config first: %s\nWrites with acks=all are then "+
				"acknowledged with fewer copies", name, all[name], setMinISR(name, replicas))
		}
	}
	return err
}

// WriteWarnings returns a warning for each topic that accepts acks=all now, but will not while a plan adds
// replicas. min.insync.replicas is capped at the number of replicas, which includes unfinished ones.
func (l *Layout) WriteWarnings(ctx context.Context, c *client.Client, plan *Plan) (warnings []string, err error) {
	fewest := map[string]int{} // replicas of a growing partition that has all of them in sync
	for _, m := range plan.Moves {
		if n := len(m.From); len(m.To) > n && len(l.detail(keyOf(m.Topic, m.Partition)).ISR) == n &&
			(fewest[m.Topic] == 0 || n < fewest[m.Topic]) {
			fewest[m.Topic] = n
		}
	}
	topics := slices.Sorted(maps.Keys(fewest))
	all, err := minISROf(ctx, c, topics)
	for _, name := range topics {
		if all[name] > fewest[name] {
			warnings = append(warnings, fmt.Sprintf("topic %s has min.insync.replicas=%d, so it will reject writes with "+
				"acks=all until the new replicas are in sync; to avoid that, first run %s, and restore the config afterwards",
				name, all[name], setMinISR(name, fewest[name])))
		}
	}
	return warnings, err
}
