package console

import (
	"context"
	"net/http"
	"net/url"

	"weir/client"
	"weir/protocol"
)

// deletion is a partition whose oldest records a form deletes.
type deletion struct {
	client.TopicPartition
	First int64 // the offset of the first record now
	After int64 // the offset of the first record after the deletion
}

// Records returns the number of offsets that the deletion removes.
func (d deletion) Records() int64 { return d.After - d.First }

// Field is what the form to delete the records sends: topic/partition/offset.
func (d deletion) Field() string { return offsetChange{d.TopicPartition, d.First, d.After}.Field() }

// emptyPage shows which records a form deletes, before the user deletes them.
type emptyPage struct {
	form
	topicFrame
	Numbers []int32 // of all partitions
	Rows    []deletion
	Records int64
}

// showDeletions lists the records that the query selects: all of them, unless it has an offset or
// a time. After a mistake, the page lists nothing.
func showDeletions(k *cluster, r *http.Request, f form) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	typed := r.URL.Query()
	if typed.Get("to") == "" && typed.Get("at") == "" {
		typed.Set("to", "end")
	}
	p := &emptyPage{form: form{typed, f.Problem}, topicFrame: frame(t, "partitions"), Numbers: t.Partitions.Numbers()}
	shown := &page{Template: "empty", Title: "Delete records of " + t.Topic, Section: "topics", Data: p}
	if p.Rows, err = k.planDeletions(r.Context(), t.Topic, p.Numbers, typed); err != nil {
		p.Problem = safeText(cause(err).Error())
		shown.Status = http.StatusUnprocessableEntity
	}
	for _, deletion := range p.Rows {
		p.Records += deletion.Records()
	}
	return shown, nil
}

// planDeletions returns the partitions that lose records.
func (c *cluster) planDeletions(
	ctx context.Context, topic string, numbers []int32, typed url.Values,
) ([]deletion, error) {
	only, err := parsePartition(typed.Get("partition"))
	if err != nil {
		return nil, err
	}
	var partitions []client.TopicPartition
	for _, number := range numbers {
		if only < 0 || only == number {
			partitions = append(partitions, client.TopicPartition{Topic: topic, Partition: number})
		}
	}
	if len(partitions) == 0 {
		return nil, notFound("Topic %s has no partition %d.", topic, only)
	}
	starts, err := c.listOffsets(ctx, partitions, earliestOffset)
	if err != nil {
		return nil, err
	}
	after, err := c.findOffsets(ctx, partitions, typed, forDeletion)
	if err != nil {
		return nil, err
	}
	var all []deletion
	for _, p := range partitions {
		if after[p] > starts[p] {
			all = append(all, deletion{p, starts[p], after[p]})
		}
	}
	return all, nil
}

// deleteRecords deletes the records that showDeletions has listed.
func deleteRecords(k *cluster, r *http.Request) (string, error) {
	before, err := k.previewedOffsets(r.Context(), r.PostForm["offset"])
	if err != nil {
		return "", err
	}
	if len(before) == 0 {
		return "", invalid("There are no records to delete.")
	}
	done, err := k.DeleteRecords(r.Context(), client.SortedPartitions(before), before)
	if err != nil {
		return "", err
	}
	for _, p := range client.SortedPartitions(done) {
		err := done[p].Err
		if client.Is(err, protocol.PolicyViolation) {
			if k.PolicyOf(r.Context(), p.Topic).Follows {
				return "", invalid("Records of topic %s cannot be deleted while it follows another cluster.", p.Topic)
			}
			return "", invalid("Kafka does not delete the oldest records of topic %s, because its cleanup.policy is "+
				"compact. First set retention.ms and retention.bytes to -1, or retention will delete old keys in all "+
				"partitions. Then set the policy to compact,delete and delete the records. Afterwards, set the "+
				"policy back to compact before you restore the retention.", p.Topic)
		}
		if err != nil {
			return "", err
		}
	}
	return "/topics/" + r.PathValue("topic") + "/partitions?done=emptied", nil
}
