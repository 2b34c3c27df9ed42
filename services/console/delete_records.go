package console

import (
	"context"
	"net/http"
	"net/url"

	"weir/client"
	"weir/client/peek"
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
func (d deletion) Field() string {
	return offsetChange{TopicPartition: d.TopicPartition, After: d.After}.Field()
}

// emptyPage selects records, and then shows them before the user deletes them.
type emptyPage struct {
	form
	topicFrame
	Numbers   []int32 // of all partitions
	Rows      []deletion
	Records   int64
	IsPlanned bool // the query has a selection
	Confirm   confirmation
}

// showDeletions asks whether to delete the records that the query selects. If it selects none, the page
// has the selection form instead.
func showDeletions(k *cluster, r *http.Request, f form) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	typed := r.URL.Query()
	p := &emptyPage{form: form{typed, f.Problem}, topicFrame: frame(t, "partitions"), Numbers: t.Partitions.Numbers()}
	shown := &page{Template: "empty", Title: "Delete records of " + t.Topic, Section: "topics", Data: p}
	p.IsPlanned = typed.Get("to")+typed.Get("at") != "" && !typed.Has(editField)
	partitions, err := choosePartition(t.Topic, p.Numbers, typed.Get("partition"))
	if err == nil && p.IsPlanned {
		p.Rows, err = k.planDeletions(r.Context(), partitions, typed)
	}
	if err != nil {
		p.Problem = safeText(cause(err).Error())
		shown.Status = http.StatusUnprocessableEntity
	}
	if len(p.Rows) == 0 {
		return shown, nil
	}
	for _, deletion := range p.Rows {
		p.Records += deletion.Records()
	}
	shown.Template = "empty-plan"
	p.Confirm = confirmation{Fields: url.Values{"offset": joinFields(p.Rows), shownField: {t.ID.String()}},
		Button: "Delete the records", Danger: true, Cancel: editAddress(r), Warning: k.lossWarning(r.Context(), t.Topic)}
	return shown, nil
}

// choosePartition returns a topic's partition with a typed number, or all of them without one.
func choosePartition(topic string, numbers []int32, typed string) ([]client.TopicPartition, error) {
	only, err := parsePartition(typed)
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
	return partitions, nil
}

// planDeletions returns the partitions that lose records.
func (c *cluster) planDeletions(
	ctx context.Context, partitions []client.TopicPartition, typed url.Values,
) ([]deletion, error) {
	const explicit = "To delete everything, choose “all records”."
	to, err := parseTarget(typed, explicit)
	if err != nil {
		return nil, err
	}
	plan, err := peek.PlanReset(ctx, c.Client, partitions, nil, to, 0)
	if err != nil {
		return nil, err
	}
	var all []deletion
	var highestEnd int64
	for _, p := range plan {
		if highestEnd = max(highestEnd, p.End); p.After > p.Start {
			all = append(all, deletion{p.TopicPartition, p.Start, p.After})
		}
	}
	if err := client.CheckOffsetLimit(to.Offset, highestEnd); err != nil && typed.Get("to") == "offset" {
		return nil, invalid("The %v. %s", err, explicit)
	}
	return all, nil
}

// deleteRecords deletes the records that showDeletions has listed.
func deleteRecords(k *cluster, r *http.Request) (string, error) {
	if err := k.checkSameTopic(r); err != nil {
		return "", err
	}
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
