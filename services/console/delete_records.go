package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/peek"
	"weir/config"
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
	Since     time.Time // zero unless the records were selected by time
	IsPlanned bool      // the query has a selection
	Kept      string    // why brokers delete no records of the topic, or ""
	Confirm   confirmation
}

// showDeletions asks whether to delete the records that the query selects. If it selects none, the page
// has the selection form instead.
func showDeletions(k *cluster, r *http.Request, f form) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	if f.Values == nil && k.lacks(kmsg.ACLOperationDelete, kmsg.ACLResourceTypeTopic, t.Topic) {
		return nil, errLacksDelete
	}
	typed := r.URL.Query()
	p := &emptyPage{form: form{typed, f.Problem}, topicFrame: frame(t, "partitions"), Numbers: t.Partitions.Numbers()}
	shown := &page{Template: "empty", Title: "Delete records of " + t.Topic, Section: "topics", Data: p}
	p.IsPlanned = typed.Get("to")+typed.Get("at") != "" && !typed.Has(editField)
	partitions, err := choosePartition(t.Topic, p.Numbers, typed.Get("partition"))
	if p.Kept = k.whyKept(r.Context(), t); p.Kept != "" {
		shown.Status = http.StatusUnprocessableEntity
		return shown, nil
	}
	if err == nil && p.IsPlanned {
		p.Rows, p.Since, err = k.planDeletions(r.Context(), partitions, typed)
	}
	if err != nil {
		p.Problem = problemOf(err)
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

// whyKept says why brokers would reject the deletion of a topic's records, as far as the user may know it.
func (c *cluster) whyKept(ctx context.Context, t kadm.TopicDetail) string {
	if t.IsInternal {
		return "Records of topic " + t.Topic + " cannot be deleted, because it is internal."
	}
	configs, _ := c.readSettings(ctx, client.TopicResource, t.Topic) // the deletion itself does not need them
	value := func(name string) string {
		if i := slices.IndexFunc(configs, func(s setting) bool { return s.Name == name }); i >= 0 {
			return configs[i].Value
		}
		return ""
	}
	switch {
	case value(config.FollowState) != "":
		return "Records of topic " + t.Topic + " cannot be deleted while it follows another cluster."
	case value("cleanup.policy") == "compact":
		return "Kafka does not delete the oldest records of topic " + t.Topic + ", because its cleanup.policy is " +
			"compact. First set retention.ms and retention.bytes to -1, or retention will delete old keys in all " +
			"partitions. Then set the policy to compact,delete and delete the records. Afterwards, set the " +
			"policy back to compact before you restore the retention."
	}
	return ""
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

// planDeletions returns the partitions that lose records, and the time that the form specifies, if any.
func (c *cluster) planDeletions(
	ctx context.Context, partitions []client.TopicPartition, typed url.Values,
) (all []deletion, since time.Time, err error) {
	const explicit = "To delete everything, choose “all records”."
	to, err := parseTarget(typed, explicit)
	if err != nil {
		return nil, since, err
	}
	plan, err := peek.PlanReset(ctx, c.Client, partitions, nil, to, 0)
	if err != nil {
		return nil, since, err
	}
	var highestEnd int64
	for _, p := range plan {
		if highestEnd = max(highestEnd, p.End); p.After > p.Start {
			all = append(all, deletion{p.TopicPartition, p.Start, p.After})
		}
	}
	if err := client.CheckOffsetLimit(to.Offset, highestEnd); err != nil && typed.Get("to") == "offset" {
		return nil, since, invalid("The %v. %s", err, explicit)
	}
	return all, to.Since, nil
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
	const earliestOffset = -2
	partitions := client.SortedPartitions(before)
	starts, err := k.ListOffsets(r.Context(), partitions, earliestOffset)
	if err != nil {
		return "", err
	}
	results, err := k.DeleteRecords(r.Context(), partitions, before)
	if err != nil {
		return "", err
	}
	trimmed, errs := 0, map[client.TopicPartition]error{}
	for p, result := range results {
		errs[p] = result.Err
		trimmed += flag(result.Err == nil && (starts[p].Err != nil || starts[p].Offset < before[p]))
	}
	rejected, err := firstFailure(errs, protocol.None)
	if client.Is(err, protocol.PolicyViolation) { // it has no message
		err = invalid("The brokers do not delete records of a topic that is only compacted, or follows another cluster.")
	}
	if err != nil {
		return "", failedPartly(r, trimmed, trimmed+rejected, "partitions have lost their records", err)
	}
	return "/topics/" + r.PathValue("topic") + "/partitions?done=" + doneUnless(trimmed == 0, "emptied"), nil
}
