package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/peek"
	"weir/internal/report/partitioner"
	"weir/internal/text/doubt"
)

// maxTopics limits the caches of topics, whose names come from records.
const maxTopics = 1000

func findTopic(ctx context.Context, c *client.Client, name string) (kadm.TopicDetail, error) {
	if client.CheckTopicName(name) != nil {
		return kadm.TopicDetail{}, fmt.Errorf("%.250q is not a valid topic name", name)
	}
	topics, err := c.TopicMetadata(ctx, name)
	t := topics[name]
	if err = cmp.Or(err, t.Err); errors.Is(err, kerr.UnknownTopicOrPartition) || err == nil && len(t.Partitions) == 0 {
		return t, fmt.Errorf("topic %s %w", name, errNoTopic)
	}
	return t, denied(err, "Describe on topic "+name)
}

var errNoTopic = errors.New("does not exist")

// denied names the permission if err is a denial.
func denied(err error, permission string) error {
	if client.IsDenied(err) || errors.Is(err, kerr.TransactionalIDAuthorizationFailed) {
		return &client.Exception{Message: "the user lacks " + permission, Cause: err}
	}
	return err
}

// destination is a topic that records return to.
type destination struct {
	kadm.TopicDetail
	client.TopicPolicy
	keyedBy partitioner.Kind // "" until a key needs it
	misfit  *doubt.Error     // if the topic's keys contradict it
	err     error            // why it accepts no records
}

func (r *run) destination(ctx context.Context, name string) *destination {
	if d := r.destinations[name]; d != nil {
		return d
	}
	if len(r.destinations) == maxTopics {
		clear(r.destinations)
	}
	d := &destination{keyedBy: r.Partitioner}
	r.destinations[name] = d
	if d.TopicDetail, d.err = findTopic(ctx, r.client, name); d.err != nil {
		return d
	}
	d.TopicPolicy = r.client.PolicyOf(ctx, name)
	switch allowed, err := r.client.TopicOperations(ctx, name); {
	case err != nil:
		d.err = err
	case name == r.Source:
		d.err = fmt.Errorf("topic %s is both the source and the destination", name)
	case d.IsInternal:
		d.err = fmt.Errorf("topic %s is internal", name)
	case d.Follows:
		d.err = fmt.Errorf("topic %s is read-only while it follows another cluster", name)
	case allowed.Lacks(kmsg.ACLOperationWrite):
		d.err = denied(kerr.TopicAuthorizationFailed, "Write on topic "+name)
	}
	return d
}

var errNoOrigin = errors.New("no header of a known framework has its original topic; " +
	"specify a destination, with a filter that excludes the records that have one")

// route replaces a dead letter's topic and partition with those that it returns to.
func (r *run) route(ctx context.Context, out *kgo.Record, from origin) error {
	if out.Topic = cmp.Or(r.To, from.topic); out.Topic == "" {
		return errNoOrigin
	}
	d := r.destination(ctx, out.Topic)
	switch n := int32(len(d.Partitions)); {
	case d.err != nil:
		return d.err
	case d.Compacted && out.Key == nil:
		return fmt.Errorf("it has no key, and topic %s is compacted", out.Topic)
	case out.Topic == from.topic && 0 <= from.partition && from.partition < n:
		out.Partition = from.partition
	case r.To == "" && from.partition >= n:
		return fmt.Errorf("topic %s has no partition %d; add partitions to it", out.Topic, from.partition)
	case out.Key != nil:
		out.Partition = r.partitionerOf(ctx, d).Partition(out.Key, n)
		if d.misfit != nil && d.MayReplace(out) {
			return d.misfit
		} else if d.misfit != nil {
			r.note("Redriven %s.", d.misfit.Problem)
		}
	default:
		out.Partition %= n
	}
	if p := d.Partitions[out.Partition]; p.Leader < 0 {
		return fmt.Errorf("partition %d of topic %s: %w", out.Partition, out.Topic, client.WhyOffline(p))
	}
	return nil
}

// partitionerOf samples a destination once, so that a key has one partition.
func (r *run) partitionerOf(ctx context.Context, d *destination) partitioner.Kind {
	if d.keyedBy != "" {
		return d.keyedBy
	}
	// An interrupted run still sends this record.
	sample := peek.SampleKeys(context.WithoutCancel(ctx), r.client, d.TopicDetail, r.decompressor())
	if d.keyedBy = sample.Kind(); d.keyedBy != partitioner.Java {
		r.note("The redrive uses %s's partitioner, which fits the keys in topic %s.", d.keyedBy, d.Topic)
	}
	d.misfit = sample.Doubt(d.keyedBy, d.Topic)
	return d.keyedBy
}
