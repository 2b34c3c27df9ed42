package commands

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/peek"
	"weir/internal/report/partitioner"
	"weir/internal/text/doubt"
	"weir/internal/text/quantity"
)

// keyPlacement is what the topic's newest keys say about the partitioner. It stays zero if the user has chosen one.
type keyPlacement struct {
	misfit   *doubt.Error       // if they contradict it
	policy   client.TopicPolicy // read only for a misfit
	isWarned bool
}

// place decides how a record gets its partition. It samples the topic at the first key that needs it.
func (p *producer) place(ctx context.Context, n *numbered) error {
	flag := "--keep-partitions"
	if p.what.Partition != nil {
		n.record.Partition, n.placed, flag = *p.what.Partition, true, "--partition"
	}
	if id := n.record.Partition; n.placed && (id < 0 || int(id) >= p.partitions) {
		return fmt.Errorf("topic %s has no partition %d: it has %s; add partitions, or omit %s",
			p.what.Topic, id, quantity.Of(p.partitions, "partition"), flag)
	}
	if n.placed || n.record.Key == nil {
		return nil
	}
	if p.what.Partitioner == "" {
		if err := p.checkPartitionerConfigs(); err != nil {
			return err
		}
		p.choosePartitioner(context.WithoutCancel(ctx)) // the line is sent even after an interrupt
	}
	n.keyedBy = p.what.Partitioner
	switch k := &p.keys; {
	case k.misfit == nil:
	case k.policy.MayReplace(&n.record):
		return k.misfit
	case !k.isWarned:
		k.isWarned = true
		p.warnf("%v", k.misfit)
	}
	return nil
}

// checkPartitionerConfigs rejects a client file that places keys in another way than the command would.
func (p *producer) checkPartitionerConfigs() error {
	for _, name := range []string{"partitioner", "topic.partitioner", "partitioner.class", "producer.partitioner.class",
		"partitioner.ignore.keys"} {
		value := p.settings[name]
		isJava := slices.Contains([]string{"", "false", "murmur2", "murmur2_random"}, value) || strings.HasSuffix(value, ".DefaultPartitioner")
		if !isJava && p.partitions > 1 {
			return doubt.New(fmt.Sprintf("the command does not apply %s=%s in %s", name, value, p.Config),
				doubt.Choice{To: "partition as java, librdkafka or sarama does", Flag: "--partitioner NAME"}, choosePartition)
		}
	}
	return nil
}

var choosePartition = doubt.Choice{To: "write to the partition in which consume --json shows the key", Flag: "--partition NUMBER"}

func (p *producer) choosePartitioner(ctx context.Context) {
	sample := peek.SampleKeys(ctx, p.Client, p.topic, nil)
	if p.what.Partitioner = sample.Kind(); p.what.Partitioner != partitioner.Java {
		p.clear()
		p.lock.Lock()
		fmt.Fprintf(p.Err, "%s: using %s's partitioner, which fits the keys in topic %s; --partitioner chooses another\n",
			p.Server, p.what.Partitioner, p.what.Topic)
		p.lock.Unlock()
	}
	if misfit := sample.Doubt(p.what.Partitioner, p.what.Topic); misfit != nil {
		misfit.Choices = slices.Insert(misfit.Choices, 0, choosePartition)
		p.keys = keyPlacement{misfit: misfit, policy: p.PolicyOf(ctx, p.what.Topic)}
		if p.keys.policy.IsUnknown {
			misfit.Problem += ". The topic's configs cannot be read, so it may be compacted"
		}
	}
}

// linePartitioner applies what place has decided. It leaves the other records to kgo's default.
type linePartitioner struct{ kgo.TopicBackupPartitioner }

// ForTopic implements kgo.Partitioner.
func (linePartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return linePartitioner{kgo.UniformBytesPartitioner(64<<10, true, true, nil).ForTopic(topic).(kgo.TopicBackupPartitioner)}
}

// RequiresConsistency implements kgo.TopicPartitioner.
func (linePartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Context.(*numbered).placed || r.Key != nil
}

// PartitionByBackup implements kgo.TopicBackupPartitioner.
func (l linePartitioner) PartitionByBackup(r *kgo.Record, partitions int, backup kgo.TopicBackupIter) int {
	switch n := r.Context.(*numbered); {
	case n.placed:
		return int(r.Partition)
	case r.Key != nil:
		return int(n.keyedBy.Partition(r.Key, int32(partitions)))
	}
	return l.TopicBackupPartitioner.PartitionByBackup(r, partitions, backup)
}
