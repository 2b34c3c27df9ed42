package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/config"
	"weir/internal/text/quantity"
)

// DeleteTopics deletes topics, and prints the number of offsets in each topic. With DryRun, it only
// prints the numbers.
func (s *Session) DeleteTopics(ctx context.Context, names []string) error {
	if err := s.guardInternal(ctx, ifDeleted, names...); err != nil {
		return err
	}
	return s.checkFirst(ctx, names, (*Session).deleteTopics)
}

func (s *Session) deleteTopics(ctx context.Context, names []string) error {
	counts := s.readOffsetCounts(ctx, names)
	var failed []error
	if s.DryRun {
		if s.isDeletionDisabled(ctx) {
			return fmt.Errorf("no topic would be deleted: the brokers at %s have delete.topic.enable=false", s.Server)
		}
		for _, name := range names {
			// A user with All on the cluster may delete a topic without the permission to describe it.
			if _, err := s.find(ctx, name); errors.As(err, new(*unknownTopic)) {
				failed = append(failed, err)
			} else if client.CheckTopicName(name) != nil {
				failed = append(failed, s.noTopic(ctx, name))
			} else if err := s.checkDeletion(ctx, name); err != nil {
				failed = append(failed, fmt.Errorf("topic %s would not be deleted: %w", name,
					s.denied(err, "Delete on topic "+name)))
			} else if err := s.showDeletion(name, counts); err != nil {
				return err
			}
		}
		return errors.Join(failed...)
	}
	results, err := s.admin.DeleteTopics(ctx, names...)
	if err != nil {
		return s.denied(err, "Delete on topic "+strings.Join(names, ", "))
	}
	for _, r := range results.Sorted() {
		switch {
		case errors.Is(r.Err, kerr.UnknownTopicOrPartition):
			failed = append(failed, s.noTopic(ctx, r.Topic))
		case r.Err != nil:
			failed = append(failed, fmt.Errorf("cannot delete topic %s: %w", r.Topic,
				s.denied(reason(r.Err, r.ErrMessage), "Delete on topic "+r.Topic)))
		default:
			failed = append(failed, s.showDeletion(r.Topic, counts))
		}
	}
	return errors.Join(failed...)
}

// distinct returns names in their order, without repetitions.
func distinct(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		defer func() { seen[name] = true }()
		return seen[name]
	})
}

// isDeletionDisabled reports whether a broker is known to have delete.topic.enable=false. To delete
// topics, a user does not need the permission to read this config.
func (s *Session) isDeletionDisabled(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	brokers, err := s.Client.Brokers(ctx)
	if err != nil || len(brokers) == 0 {
		return false
	}
	resources, _ := s.admin.DescribeBrokerConfigs(ctx, brokers[0].ID)
	return configOf(resources, "delete.topic.enable") == "false"
}

// configOf returns the value of a config of the only resource, or "" if it is not known.
func configOf(resources kadm.ResourceConfigs, name string) string {
	for _, r := range resources {
		for _, c := range r.Configs {
			if c.Key == name {
				return c.MaybeValue()
			}
		}
	}
	return ""
}

// checkDeletion returns the error that the deletion of a topic would get. All on the cluster allows
// it too, which brokers report as every operation that a cluster has.
func (s *Session) checkDeletion(ctx context.Context, topic string) error {
	err := s.checkTopic(ctx, topic, kmsg.ACLOperationDelete)
	if !client.IsDenied(err) {
		return err
	}
	allowed, failed := s.ClusterOperations(ctx)
	if failed != nil || slices.ContainsFunc([]kmsg.ACLOperation{kmsg.ACLOperationCreate, kmsg.ACLOperationAlter,
		kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationClusterAction, kmsg.ACLOperationIdempotentWrite}, allowed.Lacks) {
		return err
	}
	return nil
}

// readOffsetCounts leaves out the topics whose partitions are not known.
func (s *Session) readOffsetCounts(ctx context.Context, names []string) map[string]offsetCount {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	topics, err := s.admin.ListTopics(ctx, names...)
	if err != nil {
		return nil
	}
	starts, ends, err := s.Client.FirstAndNext(ctx, topics)
	if err != nil {
		return nil
	}
	counts := map[string]offsetCount{}
	for name, t := range topics {
		if t.Err == nil {
			counts[name] = countOffsets(t, starts, ends)
		}
	}
	return counts
}

// showDeletion prints the number of offsets of a deleted topic. With DryRun, the topic still
// exists.
func (s *Session) showDeletion(topic string, counts map[string]offsetCount) error {
	values := map[string]any{"deleted": topic, "records": nil}
	text := "an unknown number of offsets"
	switch n, ok := counts[topic]; {
	case ok && n.unknown == 0:
		values["records"], text = n.sum, quantity.Of(n.sum, "offset")
	case n.sum > 0:
		text = "at least " + quantity.Of(n.sum, "offset")
	}
	return s.done(s.markDryRun(values), "%s: topic %s %s with %s", s.Server, topic, s.did("deleted"), text)
}

// did returns the words for what a change did, or would do.
func (s *Session) did(participle string) string {
	if s.DryRun {
		return "would be " + participle
	}
	return participle
}

// markDryRun marks the JSON of a change that did not happen.
func (s *Session) markDryRun(values map[string]any) map[string]any {
	if s.DryRun {
		values["dryRun"] = true
	}
	return values
}

// trimRow is a partition after its first records were deleted.
type trimRow struct {
	Partition int32 `json:"partition"`
	Deleted   int64 `json:"deleted"`
	First     int64 `json:"first"`
}

// EmptyTopics deletes all records of topics.
func (s *Session) EmptyTopics(ctx context.Context, names []string) error {
	if err := s.guardInternal(ctx, ifTrimmed, names...); err != nil {
		return err
	}
	return s.checkFirst(ctx, names, (*Session).emptyTopics)
}

func (s *Session) emptyTopics(ctx context.Context, names []string) error {
	var failed []error
	for _, name := range names {
		failed = append(failed, s.trim(ctx, name, nil, endOffset))
	}
	return errors.Join(failed...)
}

// Trim deletes the records of a topic before an offset, which parseOffset reads. It does so in the
// chosen partitions, or in all if none is chosen. With DryRun, it only says how many records would
// go.
func (s *Session) Trim(ctx context.Context, topic string, chosen []int32, before string) error {
	limit, err := parseOffset(before)
	if err != nil {
		return err
	}
	if err := s.guardInternal(ctx, ifTrimmed, topic); err != nil {
		return err
	}
	return s.trim(ctx, topic, chosen, limit)
}

func (s *Session) trim(ctx context.Context, topic string, chosen []int32, limit int64) error {
	detail, ids, err := s.partitionsOf(ctx, topic, chosen)
	if err != nil {
		return err
	}
	if detail.IsInternal {
		return fmt.Errorf("cannot delete records of topic %s at %s, because it is internal", topic, s.Server)
	}
	bounds, err := s.allBounds(ctx, detail, ids, time.Time{}, s.timeout)
	if err != nil {
		return err
	}
	limits, highestEnd := kadm.Offsets{}, int64(0)
	for _, p := range ids {
		highestEnd = max(highestEnd, bounds[p].End)
		next := min(max(bounds[p].Start, limit), bounds[p].End)
		if limit == endOffset {
			next = bounds[p].End
		}
		limits.AddOffset(topic, p, next, -1)
	}
	if err := client.CheckOffsetLimit(limit, highestEnd); err != nil {
		explicit := "run " + s.commandLine("topics", "empty", topic)
		if len(chosen) > 0 {
			explicit = "use --before end"
		}
		return fmt.Errorf("cannot trim topic %s at %s: %w; to delete all their records, %s", topic, s.Server, err, explicit)
	}
	results, err := s.deleteRecords(ctx, limits)
	if err != nil {
		return s.denied(err, "Delete on topic "+topic)
	}
	rows := []trimRow{}
	t := table{columns: []string{"PARTITION", "DELETED", "FIRST OFFSET"}}
	deleted := int64(0)
	var failed []error
	for _, r := range results.Sorted() {
		if errors.Is(r.Err, kerr.PolicyViolation) {
			return s.explainPolicy(ctx, topic)
		}
		if r.Err != nil {
			failed = append(failed, fmt.Errorf("cannot delete records of partition %d of topic %s at %s: %w",
				r.Partition, topic, s.Server, s.denied(r.Err, "Delete on topic "+topic)))
			continue
		}
		row := trimRow{r.Partition, r.LowWatermark - bounds[r.Partition].Start, r.LowWatermark}
		deleted += row.Deleted
		rows = append(rows, row)
		if row.Deleted > 0 {
			t.rows = append(t.rows, []string{strconv.Itoa(int(row.Partition)), strconv.FormatInt(row.Deleted, 10),
				strconv.FormatInt(row.First, 10)})
		}
	}
	amount := quantity.Of(deleted, "record")
	if deleted > 0 { // not every offset has a record
		amount = "up to " + amount
	}
	t.title = fmt.Sprintf("%s: %s of topic %s %s", s.Server, amount, topic, s.did("deleted"))
	t.values = s.markDryRun(map[string]any{"name": topic, "deleted": deleted, "partitions": rows})
	if len(rows) > 0 {
		if err := s.print(t); err != nil {
			return err
		}
	}
	return errors.Join(failed...)
}

// deleteRecords deletes the records before some offsets. With DryRun, it returns what the brokers
// would answer.
func (s *Session) deleteRecords(ctx context.Context, limits kadm.Offsets) (kadm.DeleteRecordsResponses, error) {
	if !s.DryRun {
		return s.admin.DeleteRecords(ctx, limits)
	}
	results := kadm.DeleteRecordsResponses{}
	for topic, partitions := range limits {
		if err := s.checkTopic(ctx, topic, kmsg.ACLOperationDelete); err != nil {
			return nil, err
		}
		refused, err := s.keepsRecords(ctx, topic)
		if err != nil {
			return nil, err
		}
		results[topic] = map[int32]kadm.DeleteRecordsResponse{}
		for id, limit := range partitions {
			results[topic][id] = kadm.DeleteRecordsResponse{
				Topic:        topic,
				Partition:    id,
				LowWatermark: limit.At,
				Err:          refused,
			}
		}
	}
	return results, nil
}

// keepsRecords returns the error with which brokers refuse to delete records of a topic that is
// only compacted or follows another cluster, or nil.
func (s *Session) keepsRecords(ctx context.Context, topic string) (refused, err error) {
	resources, err := s.admin.DescribeTopicConfigs(ctx, topic)
	for _, r := range resources {
		err = cmp.Or(err, r.Err)
	}
	if client.IsDenied(err) { // the deletion itself does not need this permission
		s.warn("cannot check the cleanup.policy: %v", s.lacks("DescribeConfigs on topic "+topic))
	} else if err != nil {
		return nil, err
	}
	if configOf(resources, "cleanup.policy") == "compact" || configOf(resources, config.FollowState) != "" {
		return kerr.PolicyViolation, nil
	}
	return nil, nil
}

// explainPolicy returns why brokers respond to DeleteRecords with POLICY_VIOLATION, which has no
// message.
func (s *Session) explainPolicy(ctx context.Context, topic string) error {
	resources, err := s.admin.DescribeTopicConfigs(ctx, topic)
	for _, r := range resources {
		err = cmp.Or(err, r.Err)
	}
	if err != nil { // advice would overwrite configs that it cannot restore
		return fmt.Errorf("cannot delete records of topic %s at %s, probably because its cleanup.policy is compact; "+
			"cannot read its configs: %w", topic, s.Server, s.denied(err, "DescribeConfigs on topic "+topic))
	}
	if configOf(resources, config.FollowState) != "" {
		return fmt.Errorf("cannot delete records of topic %s at %s, because it follows another cluster until it is "+
			"detached.\nTo permanently stop the copying, run: %s", topic, s.Server,
			s.commandLine("branch", "detach", "--topics", regexp.QuoteMeta(topic)))
	}
	overrides := map[string]string{}
	for _, r := range resources {
		for _, c := range r.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				overrides[c.Key] = c.MaybeValue()
			}
		}
	}
	return fmt.Errorf("cannot delete records of topic %s at %s, because its cleanup.policy is compact. Adding "+
		"delete to the policy also enables retention, which deletes old keys in all partitions.\n"+
		"To allow the deletion without retention, run: %s\nTo restore the policy afterwards, run: %s", topic, s.Server,
		s.commandLine("configs", topic, "cleanup.policy=compact,delete", "retention.ms=-1", "retention.bytes=-1"),
		s.commandLine("configs", topic, "cleanup.policy=compact", "retention.ms="+overrides["retention.ms"],
			"retention.bytes="+overrides["retention.bytes"]))
}
